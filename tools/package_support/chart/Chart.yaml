apiVersion: v2
name: syntropy
description: A replica set or a cluster of Syntropy, a durable key-value store that speaks the Redis protocol
type: application
kubeVersion: ">=1.25.0-0"
# tools/package --chart puts the version of the source here.
version: 0.0.0
appVersion: 0.0.0
