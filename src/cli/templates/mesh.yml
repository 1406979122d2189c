# The settings that this project needs wherever it runs, such as services and hooks. Its image reads them, and so does
#     mesh dev --config mesh.yml
capabilities: [@NAME@]
