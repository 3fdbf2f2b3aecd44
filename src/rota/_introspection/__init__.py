"""Code that reads or changes other people's code, frames and objects. `docs/internals/design.md` lists it, and it is closed."""
