apiVersion: v2
name: single
description: A single MariaDB, from a chart that knows nothing of hamgr
version: 0.1.0
