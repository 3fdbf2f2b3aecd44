"""What `@app.task` makes of a function: its name, its defaults and how it is called."""
