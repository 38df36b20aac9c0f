"""hamgr: a high-availability cluster manager. It decides as Pacemaker does and has Kubernetes as its resource layer."""

try:
    from hamgr.version import VERSION
except ImportError:  # a checkout that was never built or installed
    VERSION = "0+unknown"

__version__: str = VERSION
