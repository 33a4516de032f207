// Package roomapi serves the HTTP routes of room agents that need no stream: registration, operations, messages, typing,
// files, runtime states, the version (rooms H.1, H.8), and the end of an agent (rooms A.4). See docs/protocol/rooms.md.
//
// The key alone decides who calls; a path that names another agent is refused (rooms A.2). Errors are roomhttp's.
package roomapi
