name: evacuator
position: 19
image: controller
memory: 15
managed: true
singleton: true
needs:
  nova-compute: it moves their instances
set: instances
units: [evacuator]
answers: true
