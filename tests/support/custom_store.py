"""A plugin's store: a real one that declares no capability."""

from rota.stores import Store


class CustomStore(Store):
    """Passes the abstract methods on to a built-in store, and inherits all others."""

    def __init__(self, store):
        self._store, self.url = store, store.url

    def clone(self):
        return CustomStore(self._store.clone())


for name in CustomStore.__abstractmethods__:
    setattr(CustomStore, name, property(lambda self, name=name: getattr(self._store, name)))
CustomStore.__abstractmethods__ = frozenset()
