"""No project that keystone has acknowledged is lost when the database's writer is partitioned. Run it with pytest."""

import pytest

from halab import Cloud
from halab.fault import History, Scenario, Verdict, Workload, checkers, faults, targets, workloads


class Projects(Workload):
    def setup(self, cloud: Cloud) -> None:
        self.identity = cloud.openstack().identity

    def invoke(self, n: int) -> object:  # a timeout is recorded as unknown
        return self.identity.create_project(name=f"p{n}").id

    def final_read(self) -> list[str]:
        return [project.id for project in self.identity.projects()]


def no_project_lost(history: History) -> Verdict:
    projects = history["projects"]
    lost = {op.value for op in projects.ok} - set(projects.final)
    return Verdict(ok=not lost, evidence=sorted(lost))


@pytest.mark.halab("collapsed")
def test_writer_partition(cloud: Cloud) -> None:
    writer = targets.galera_writer(cloud)
    load = {"projects": Projects(), "sql": workloads.SqlInserts()}
    with Scenario(cloud, load, seed=7) as run:
        with run.inject(faults.Partition([writer])):  # undone on exit
            run.wait_fenced(writer, timeout=60)
        cloud.wait_healthy(timeout=300)
    report = run.check(no_project_lost, checkers.single_vip_owner, checkers.max_outage("sql", seconds=30))
    assert report.ok, report
