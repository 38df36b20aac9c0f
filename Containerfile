# hamgr in a container, for config/chart: podman build -t REPOSITORY/hamgr:TAG .
# It has the agent of the chart's powerFence. For other fence devices: --build-arg AGENTS=fence-agents (Debian's; docs/fencing.md says how devices get their secrets).
# The same Python version as Debian 12's, which `make image` packs and the tests run on.
ARG PYTHON=python:3.11-slim-bookworm

FROM ${PYTHON} AS build
WORKDIR /src
COPY setup.py pyproject.toml requirements.lock README.md LICENSE ./
COPY hamgr hamgr
COPY agents agents
COPY sandbox sandbox
# The versions of the lock, without its hashes: pip takes none for what it builds from this directory.
RUN sed -nE 's/^([^ #]+==[^ ]+).*/\1/p' requirements.lock > /tmp/versions \
 && rm -f hamgr/_version.py \
 && python -m venv /opt/hamgr \
 && /opt/hamgr/bin/pip install --no-cache-dir --constraint /tmp/versions ".[cloud]"

FROM ${PYTHON}
ARG AGENTS=""
RUN if [ -n "$AGENTS" ]; then apt-get update && apt-get install -y --no-install-recommends $AGENTS && rm -rf /var/lib/apt/lists/*; fi
RUN echo nonroot:x:65532:65532::/:/bin/sh >> /etc/passwd && echo nonroot:x:65532: >> /etc/group
COPY --from=build /opt/hamgr /opt/hamgr
ENV PATH=/opt/hamgr/bin:$PATH PYTHONDONTWRITEBYTECODE=1
USER 65532:65532
ENTRYPOINT ["hamgrd"]
