"""The model of a cloud and its Pulumi resources. Import this package as `halab.components`."""

if __name__ == "components":  # a released `__main__.py` in a checkout
    from halab.components.alias import adopt

    adopt()
