apiVersion: v2
name: hamgr
description: Fails over databases with a ReadWriteOnce disk when their node dies. Set profile=light for two or three pods without etcd.
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.30.0-0"
keywords: [high-availability, failover, fencing, pacemaker, mariadb]
