# Configuration of a node of a small game; `mesh check-config` validates it. Every key is also a command-line flag.
name: game@127.0.0.1
cookie: change-me               # prefer cookie-file, which keeps the secret out of this file
modules: [./game.so]
capabilities:
  - game
  - name: chat
    weight: 2                   # twice the default share
connect: [chat@127.0.0.1]
gossip:
  multicast_if: 127.0.0.1       # libcluster's names
  secret: change-me
max-mailbox: 1000
