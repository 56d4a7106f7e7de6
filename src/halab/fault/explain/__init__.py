"""Why a probe lost its seconds: the nodes' events on the scenario's clock, and the phases between them."""
