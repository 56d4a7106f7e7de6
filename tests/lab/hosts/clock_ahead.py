"""As a host's sitecustomize.py, it puts the time that Python reads there ahead. Namespaces share the real clock."""

import time

real_time = time.time
time.time = lambda: real_time() + 3
