"""The Pulumi program of a cloud. Import this package as `halab.components`.

The component resources are in the files at the top:

    Cloud (cloud.py)                  reads the arguments, and has the host prepared
    └── Lab (lab.py)                  one cloud, with its outputs
        ├── Fabric (machine.py)       libvirt's provider, pool, images and networks
        ├── Machine (machine.py)      one for each node: disk, first-boot seed and domain
        └── Bootstrap (bootstrap.py)  a remote command for each step, grouped into stages

The folders compute what those resources get, in this order:

    variant/    reads and checks a stack file
    model/      derives nodes, addresses and secrets from it
    nodes/      defines each node for libvirt and cloud-init
    recipes/    is what steps are made of; cluster/, services/ and own/ have the steps
    plan.py     joins all steps into one graph
    documents/  writes login files for clients, and settings for lab hosts

arguments.py has the types of `Cloud`'s arguments. runtime/ connects the program to the Pulumi run, and released/ serves
old copies of `__main__.py`.
"""

import os

__path__.append(os.path.join(__path__[0], "released"))

if __name__ == "components":  # A released `__main__.py` runs in a checkout.
    from halab.components.released.alias import adopt

    adopt()
