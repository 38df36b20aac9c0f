"""The fence agent `fence_hamgr_cloud`. It is a program of its own, so that hamgrd loads no SDK."""
