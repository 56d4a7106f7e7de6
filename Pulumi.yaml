name: halab
description: Highly available OpenStack test clouds on libvirt, one stack per architecture
runtime: {name: python, options: {toolchain: pip, virtualenv: .venv}}
stackConfigDir: stacks
requiredPulumiVersion: ">=3.260.0"
# Only stacks of containers ask for these versions (components/plugins.py). VMs use pulumi-libvirt and pulumi-command.
plugins:
  providers:
    - {name: libvirt, version: 0.5.4-halab, path: plugins}
    - {name: command, version: 1.2.1-halab, path: plugins}
config:
  stack:
    type: object
    description: The cloud, its roles and what runs on them (docs/stack-file.md)
    # halab says better than Pulumi what is missing, and a project with another name has no such key.
    default: {}
template:
  quickstart: |
    Once on a host: ./halab doctor --install
    For a stack NAME: ./halab new NAME && ./halab image build --stack NAME && pulumi stack init NAME && pulumi up
