"""The checks that concern several services, or the cloud as a whole. A service's own are in its folder."""
