"""`halab.components.sdk`, as copies of the `__main__.py` of commit 960653e import it."""


def speed_up() -> None:
    """Does nothing: halab leaves Pulumi's SDK as it is."""
