"""A database backend that supplies the password, from the file that its own option names."""

from pathlib import Path

from django.db.backends.postgresql import base


class DatabaseWrapper(base.DatabaseWrapper):
    def get_connection_params(self):
        params = super().get_connection_params()
        params["password"] = Path(params.pop("token_file")).read_text()
        return params
