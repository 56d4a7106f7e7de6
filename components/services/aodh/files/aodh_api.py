"""Aodh's API with its evaluator, listener and notifier as one application for uwsgi: they are six processes else."""

# Aodh is on the guests only.
# mypy: disable-error-code="import-not-found"

from aodh import evaluator, event, notifier, service
from aodh.api import app

conf = service.prepare_service([])
application = app.load_app(conf)
workers = [
    kind(0, conf)
    for kind in (
        evaluator.AlarmEvaluationService,
        event.EventAlarmEvaluationService,
        notifier.AlarmNotifierService,
    )
]
