"""How the program fits into a Pulumi run: who started it, and which provider plugins it asks for."""
