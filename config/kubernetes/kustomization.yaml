# Three nodes with TLS in a namespace of their own: build the Dockerfile's image, push it to where the cluster takes images from, name it here, and
# follow docs/operating/containers.md#kubernetes, which makes their certificates.
# A change, such as another image, restarts one node after the other and waits until each serves: with their leaders handed over, callers notice nothing.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: kvstore
resources: [services.yaml, nodes.yaml, limits.yaml]
images:
  - { name: kvstore, newName: kvstore, newTag: latest }
