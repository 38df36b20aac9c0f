"""Recognizes a template that would start an older image on data that a newer one has used. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection

from hamgr.kube.objects import Obj, annotations_of, listed_in, name_of, namespace_of
from hamgr.kube.volumes import claims_of, written_claims, written_sources

ALLOW_DOWNGRADE = "hamgr.io/allow-downgrade"
_VERSIONED = re.compile(r"(?:.*/)?([^/:@]+):v?(\d+(?:\.\d+)*)(?:[-_][^/@]*)?(?:@.*)?")


def list_writing_images(pod: Obj) -> set[str]:
    """Return the images of a pod or template that write to a lasting volume."""
    spec = pod["spec"]
    containers = (*listed_in(spec, "initContainers"), *listed_in(spec, "containers"))
    alone = ((each["image"], {"spec": {**spec, "containers": [each], "initContainers": []}}) for each in containers)
    return {image for image, one in alone if written_claims(one) or written_sources(one)}


def find_downgrades(served: Obj, new: Obj, earlier: Collection[str] = ()) -> list[str]:
    """Return the new images with a lower version. Where tags cannot be compared, those that served earlier."""
    if claims_of(served) and set(claims_of(served)).isdisjoint(claims_of(new)):
        return []
    before, after = list_writing_images(served), list_writing_images(new)

    def is_older(image: str) -> bool:
        orders = [order for other in before - after if (order := _compare(image, other))]
        return min(orders) < 0 if orders else image in earlier and bool(before - after)

    return sorted(filter(is_older, after - before))


def _compare(image: str, other: str) -> int:
    """Return the difference of the first version number that differs; 0 if none does or can be told."""
    ours, theirs = _VERSIONED.fullmatch(image), _VERSIONED.fullmatch(other)
    if not ours or not theirs or ours[1] != theirs[1]:
        return 0
    pairs = zip(ours[2].split("."), theirs[2].split("."), strict=False)
    return next(filter(None, (int(one) - int(two) for one, two in pairs)), 0)


def explain_hold(workload: Obj, images: list[str]) -> str:
    """Return why these older images must not start, or an empty string if an operator has allowed them."""
    wanted = ",".join(images)
    if not images or annotations_of(workload).get(ALLOW_DOWNGRADE) == wanted:
        return ""
    return (
        f"{wanted} is older than the image that has used the data. Set the newer image again, or confirm: `kubectl -n "
        f"{namespace_of(workload)} annotate --overwrite {workload['kind'].lower()}/{name_of(workload)} "
        f"{ALLOW_DOWNGRADE}={wanted}`"
    )
