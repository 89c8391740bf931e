// Frozen: up to version 0.3, all lists were on the overview, and their state was in its address.

const VIEWS_OF_LISTS = {
  jobs: "/jobs",
  "last-votes": "/jobs",
  workers: "/workers",
  units: "/workers",
  members: "/coordinators",
  peers: "/coordinators",
  shards: "/values",
};

// Returns the path of the view that has the list which an address of the overview speaks of. Any other path stays.
export function movedPath({ pathname, search }) {
  const lists = [...new URLSearchParams(search).keys()].map((name) => name.replace(/-[a-z]+$/, ""));
  const list = lists.find((name) => Object.hasOwn(VIEWS_OF_LISTS, name));
  return pathname === "/" && list ? VIEWS_OF_LISTS[list] : pathname;
}
