apiVersion: v2
name: twin
description: An ordinary MariaDB, installed twice to compare a protected workload with a plain one.
version: 1.0.0
