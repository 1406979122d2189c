# Configuration of a node of a small game; `mesh check-config` validates it. Every key is also a command-line flag.
name: game@127.0.0.1
modules: [./game.so]
capabilities:
  - game
  - name: chat
    weight: 2                   # twice the default share
connect: [chat@127.0.0.1]
gossip:
  multicast_if: 127.0.0.1       # libcluster's names
max-mailbox: 1000
