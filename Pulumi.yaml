name: halab
description: Highly available OpenStack test clouds on libvirt, one stack per architecture
runtime: {name: python, options: {toolchain: pip, virtualenv: .venv}}
stackConfigDir: stacks
requiredPulumiVersion: ">=3.260.0"
# Clouds on the embedded hypervisor ask for these versions (components/runtime/plugins.py). On a system libvirtd they
# use pulumi-libvirt and pulumi-command.
plugins:
  providers:
    - {name: libvirt, version: 0.5.4-halab, path: plugins}
    - {name: command, version: 1.2.1-halab, path: plugins}
config:
  stack:
    type: object
    description: The cloud, its roles and their services (docs/reference/stack-file.md)
    # Without a description, a stack is a collapsed cloud on free addresses.
    default: {}
template:
  quickstart: |
    Once on a host: ./halab doctor --install
    For a stack NAME: pulumi stack init NAME && pulumi up
