"""The store of the light profile: hamgr's keys in one Secret, and its leases as Lease objects.

docs/develop/light-store.md has the safety argument. `store` implements the contract of `hamgr.store.store`.
"""
