name: ceilometer-compute
position: 28
image: compute-full
packages: [ceilometer-agent-compute]
memory: 90
needs:
  ceilometer: it forwards the measures
  nova-compute: it measures the instances there
set: full
settings: sections
units: [ceilometer-compute]
answers: true
