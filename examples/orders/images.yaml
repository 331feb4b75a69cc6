# The images postgres and redis need no entry.
orders: {python: app, workingDir: /app, entrypoint: [bash, entrypoint.sh]}
