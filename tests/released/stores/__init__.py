"""Today's code opens the stores that each release wrote. Only the last release's tests are quick."""
