apiVersion: v2
name: gossip-price
description: A network of nodes that sign prices together, or one member of such a network
type: application
version: 5.1.0
appVersion: 5.1.0
kubeVersion: '>=1.25.0-0'
