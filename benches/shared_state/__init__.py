"""The benchmark of shards. It runs in the virtual environment of `benches/peers/requirements.txt`."""
