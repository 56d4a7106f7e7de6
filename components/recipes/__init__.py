"""The building blocks of a service: shell recipes, the steps that run them, and its description as a `Part`."""
