# Three nodes with TLS in their own namespace. Build the image from the Dockerfile, push it to your registry, name it
# below, and follow docs/operating/containers.md#kubernetes, which creates the certificates.
# After a change, such as a new image, run rollout.sh to restart the nodes one at a time.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: kvstore
resources: [services.yaml, nodes.yaml, limits.yaml]
images:
  - { name: kvstore, newName: kvstore, newTag: latest }
