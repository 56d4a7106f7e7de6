"""Keeps copies of released `__main__.py` files working. Nothing else imports these modules.

This folder is on the search path of `halab.components`, so `halab.components.sdk` finds sdk.py here.
"""
