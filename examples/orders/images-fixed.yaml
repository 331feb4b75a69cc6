# The images postgres and redis need no entry.
orders: {python: fixed, workingDir: /app, entrypoint: [bash, entrypoint.sh]}
