"""The test clients that write data and read it back: by HTTP, or with a user's Python file."""
