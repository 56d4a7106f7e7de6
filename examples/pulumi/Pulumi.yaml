name: two-clouds
description: Two small OpenStack clouds, and a keystone project in one of them
runtime: {name: python, options: {toolchain: pip, virtualenv: .venv}}
