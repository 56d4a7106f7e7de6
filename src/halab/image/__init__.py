"""Guest images: Debian trees from the package lists in `images/`, built once and cached by content."""

from halab.image.build import ImageBuildError, Progress, build, namespaces
from halab.image.cache import cache_root
from halab.image.spec import NAMES, SOURCES

__all__ = ["NAMES", "SOURCES", "ImageBuildError", "Progress", "build", "cache_root", "namespaces"]
