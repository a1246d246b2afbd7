# Three fixed nodes with TLS, for existing installations. New ones use the Helm chart (docs/operating/kubernetes.md).
# Every pod can read all keys in the secret kvstore-tls. Set your image below and a Token in nodes.yaml, then run:
#
#   kubectl create namespace kvstore
#   kubectl apply -k config/kubernetes
#   kvctl cert create ca --cluster kvstore
#   for node in 1 2 3; do
#     kvctl cert create node $node --host kvstore --host kvstore.kvstore \
#       --host "$(kubectl -n kvstore get service kvstore-$node -o 'jsonpath={.spec.clusterIP}')"
#   done
#   kvctl cert create client app
#   kubectl -n kvstore create secret generic kvstore-tls --from-file=certs/{ca.crt,node-{1,2,3}.{crt,key}}
#
# Replace the secret after `kvctl cert renew`, and the nodes reload it. After another change, such as a new image, apply
# the files again and run rollout.sh, which restarts the nodes one at a time under the disruption budget.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: kvstore
resources: [services.yaml, nodes.yaml, limits.yaml]
images:
  - { name: kvstore, newName: kvstore, newTag: latest }
