name: heat
position: 22
image: controller-full
packages: [heat-api, heat-engine]
memory: 210
managed: true
proxied: true
set: instances
settings: sections
api:
  unit: heat-api
  port: 8004
  wsgi: /usr/local/lib/halab/heat_api.py
  catalog_type: orchestration
  description: OpenStack Orchestration
  path: /v1/%(project_id)s
  more:
    cloudformation: /cfn/v1
  version: /v1
  listing: /v1/%(project_id)s/stacks?limit=1
  workers: [heat-engine]
