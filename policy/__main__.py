"""The policy pack: `pulumi preview --policy-pack policy` says what rules.py objects to in the stack."""

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

import pulumi  # noqa: E402
from pulumi_policy import PolicyPack, ReportViolation, StackValidationArgs, StackValidationPolicy  # noqa: E402

from halab.components.arguments import describes_cloud, with_default_cloud  # noqa: E402
from halab.components.variant import parse  # noqa: E402
from policy.rules import RULES, Rule, as_planned  # noqa: E402


def policy(rule: Rule) -> StackValidationPolicy:
    def validate(args: StackValidationArgs, report: ReportViolation) -> None:
        described = pulumi.Config("halab").get_object("stack")
        if described is None:
            args.not_applicable("the stack has no halab:stack")
        if not describes_cloud(described):
            described = with_default_cloud(described, ROOT, "halab:stack")
        uris = {item.name: item.provider.props.get("uri") for item in args.resources if item.provider}
        for text in rule.objections(as_planned(parse(pulumi.get_stack(), described), uris)):
            report(text, None)

    return StackValidationPolicy(name=rule.name, description=rule.holds, validate=validate)


PolicyPack(name="halab", policies=[policy(rule) for rule in RULES])
