example: {python: src}
