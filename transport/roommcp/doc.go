// Package roommcp is the rooms plane for agent hosts that know only a URL and an agent's key: a Model Context Protocol
// endpoint over streamable HTTP, at /mcp and at /agents/{agent_id}/mcp. See docs/protocol/rooms.md.
//
// Its tools are the operations of rooms H.1, with their own schemas, and wait_for_messages. An operation's refusal is a tool
// error, which the model reads; an object result is structured content too. Agents with a grant, and API keys, get tools over
// the other planes (granted.go). Results are bounded (size.go), and what is larger comes in parts (result_parts.go, event_parts.go).
//
// MCP has no way to hand a model an event, so a host asks: wait_for_messages returns what is addressed to the agent in any
// of its rooms, or waits for it up to 50 seconds, less than the time after which hosts and proxies give up.
// A mention goes to one session of the agent, as an order with its context (orders.go, brief.go); other events follow the
// session's cursor. A host that sets a log level and keeps its GET stream open
// is told of the same events as log notifications as they come.
//
// Each MCP session owns a connection in the registry: scope single, transport mcp. It is opened with the session and
// kept alive here, by the server, for as long as the host is there: a request or the GET stream is open, or the last one
// ended less than Options.Presence ago. After that it is closed, so that a host that went away without a word gives
// back its room and role; the session stays, and its next call opens the connection again where it stood: with its cursor,
// and with its room unless another connection has claimed that. A session that is idle for Options.Idle is closed.
// Sessions are bounded in number; the one idle longest makes way for a newcomer of the same agent.
// A session whose connection is open outlives a restart of the server with it (revive.go).
//
// Hosts whose version of the protocol has no sessions share one that the server keeps (shared.go). The key is checked
// at every request; a wait and the GET stream end when theirs is replaced.
//
// A session belongs to the agent that opened it. A request that names an Origin, which only browsers
// do, must come from the host it is sent to or from a listed one, and on a loopback address that host must be the
// loopback's own (DNS rebinding).
package roommcp
