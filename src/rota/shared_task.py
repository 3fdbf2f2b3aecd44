"""Makes `from rota import shared_task` fail with Rota's spelling of Celery's decorator.

The import statement discards the message of an `AttributeError` from `rota.__getattr__`, and any other error there would break
`hasattr`. The statement then looks for a submodule, and passes that module's error on.
"""

from rota._utils.celery_hints import celery_hint

# Python would discard the error if its `name` were this module's.
raise ModuleNotFoundError(
    f"cannot import name 'shared_task' from 'rota'. {celery_hint('module', ['shared_task'])}", name="rota"
)
