"""`halab open`: the HTTPS services of a cloud as http://SERVICE.localhost:PORT."""
