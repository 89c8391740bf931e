"""A test with a local cluster of one worker, and a folder for the user's modules."""

import os
import warnings
from unittest import mock

import cluster
from test_sending import Files

from quorate import Cluster


class WithCluster(Files):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, QUORATE_PROGRAMS=str(cluster.PROGRAMS)))
        self.cluster = self.enterContext(Cluster(workers=1))
        self._caught = self.enterContext(warnings.catch_warnings(record=True))
        warnings.simplefilter("always")

    def take_warnings(self):
        """A line for each warning since the last call."""
        lines = [f"{each.category.__name__}: {each.message}" for each in self._caught if each.category is not ResourceWarning]
        self._caught.clear()
        return "\n".join(lines)
