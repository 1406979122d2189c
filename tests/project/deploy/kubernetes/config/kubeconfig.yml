# cluster.sh fills in the token.
apiVersion: v1
kind: Config
current-context: test
contexts:
  - {name: test, context: {cluster: test, user: admin}}
clusters:
  - {name: test, cluster: {server: "https://10.99.0.1:6443", certificate-authority: /run/test/home/cert.pem}}
users:
  - {name: admin, user: {token: "TOKEN"}}
