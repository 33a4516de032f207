package room

// AgentWatchedSQL is Agent.Watched of room_agents a.
const AgentWatchedSQL = `coalesce(a.watched, a.connection_model = 'always_on'
	OR EXISTS (SELECT 1 FROM room_runners n WHERE n.room_agent_no = a.room_agent_no))`
