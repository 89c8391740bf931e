// Translates between the gateway's paths and the browser's, which differ behind a proxy that strips a prefix.

// The prefix, such as `/user/ada/proxy/7680`, or nothing. This module lies one folder below it.
export const PREFIX = new URL("..", import.meta.url).pathname.slice(0, -1);

// Returns the address at which the browser reaches a path of the gateway, such as `/jobs`.
export const addressOf = (path) => PREFIX + path;

// The gateway's path for the view that is open.
export const currentPath = () => location.pathname.slice(PREFIX.length) || "/";
