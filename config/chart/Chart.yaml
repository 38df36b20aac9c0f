apiVersion: v2
name: hamgr
description: hamgr on every node, as a DaemonSet, with its rights, and an etcd of three members if there is none yet
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.30.0-0"
keywords: [high-availability, failover, fencing, pacemaker, mariadb]
