name: heat
position: 22
image: controller-full
packages: [heat-api, heat-engine]
memory: 210
managed: true
proxied: true
set: instances
settings: sections
# The key that encrypts users' credentials needs 32 characters, which is 24 bytes in base64.
keys:
  HEAT_KEY: 24
imported: true
known_as:
  heat:
    names: heat
    port: 8004
queue_rank: 6
image_lane: 1
start_package: heat
api:
  unit: heat-api
  port: 8004
  wsgi: /usr/local/lib/halab/heat_api.py
  catalog_type: orchestration
  description: OpenStack Orchestration
  engine: heat-engine
  path: /v1/%(project_id)s
  more:
    cloudformation: /cfn/v1
  version: /v1
  listing: /v1/%(project_id)s/stacks?limit=1
  workers: [heat-engine]
