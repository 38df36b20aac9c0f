# The image for config/chart. Podman takes the same arguments:
#   docker build -f Containerfile --platform linux/amd64 -t REGISTRY/hamgr:TAG --build-arg BUILDKIT_CONTEXT_KEEP_GIT_DIR=1 GIT_URL
# docs/reference/image.md describes the build arguments.
ARG PYTHON=python:3.15-slim-bookworm

FROM ${PYTHON} AS build
# setup.py asks git for the version. Neither git nor the checkout reaches the final image.
RUN command -v git || { apt-get update && apt-get install -y --no-install-recommends git; }
WORKDIR /src
COPY . .
ARG VERSION=""
RUN if git rev-parse --quiet --verify 'HEAD^{commit}'; then \
      git clean -ffdxq; \
    elif [ -e .git ]; then \
      [ -n "$VERSION" ] || echo "Cannot read the commit, as in a linked worktree: pass --build-arg VERSION=..." >&2; \
      rm -rf .git hamgr/version.py; \
    fi
ARG PIP_INDEX_URL
# The versions of the lock, without its hashes: pip takes none for what it builds from this directory.
RUN sed -nE 's/^([^ #]+==[^\\]+).*/\1/p' requirements.lock > /tmp/versions \
 && python -m venv /opt/hamgr \
 && HAMGR_BUILD_VERSION="$VERSION" /opt/hamgr/bin/pip install --no-cache-dir --constraint /tmp/versions ".[cloud]"

FROM ${PYTHON}
ARG AGENTS=""
RUN if [ -n "$AGENTS" ]; then apt-get update && apt-get install -y --no-install-recommends $AGENTS && rm -rf /var/lib/apt/lists/*; fi
RUN echo nonroot:x:65532:65532::/:/bin/sh >> /etc/passwd && echo nonroot:x:65532: >> /etc/group
COPY --from=build /opt/hamgr /opt/hamgr
ARG VERSION=""
LABEL org.opencontainers.image.title="hamgr" \
      org.opencontainers.image.description="Fails databases over when their Kubernetes node dies" \
      org.opencontainers.image.licenses="GPL-2.0-or-later" \
      org.opencontainers.image.version="$VERSION"
ENV PATH=/opt/hamgr/bin:$PATH PYTHONDONTWRITEBYTECODE=1
USER 65532:65532
ENTRYPOINT ["hamgrd"]
