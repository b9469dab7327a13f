apiVersion: v2
name: rollcall
description: The hub and the agent of Rollcall, which authenticates hosts and rotates their credentials
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.30.0-0"
