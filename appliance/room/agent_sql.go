package room

// AgentWatchedSQL is Agent.Watched of room_agents a.
const AgentWatchedSQL = `coalesce(a.watched, a.connection_model = 'always_on'
	OR a.order_mode IN ('script', 'conversation'))`
