"""Code that reads or changes other people's code, frames and objects. `ARCHITECTURE.md` lists it, and it is closed."""
