package condition

// lastMessages has flags because without them the command shows only what is posted later.
const lastMessages = "signalbox rooms tail {id} --last 20 --follow=false"

// Rooms.
var (
	ProposalPending = declare(Condition{
		Name: "proposal_pending", Level: Held, Scope: Room, Of: "room",
		Title:  "an agent's proposal waits for approval",
		Remedy: lastMessages,
		Cause:  "a [proposal](../room-approvals.md#approve-or-decline-a-proposal) can be approved or declined in the console",
	})
	TurnLimit = declare(Condition{
		Name: "room_turn_limit", Level: Held, Scope: Room, Of: "room", Trigger: "room_agent_loop",
		Title:  "agents have reached the turn limit in {id}",
		Remedy: lastMessages,
		Cause:  "a room reached its [turn limit](../rooms.md#set-a-turn-limit)",
	})
	RoomAgentLoop = declare(Condition{
		Name: "room_agent_loop", Level: Failing, Scope: Room, Of: "room", Timing: AfterGrace,
		Title:  "agents keep addressing each other in {id}",
		Remedy: lastMessages,
		Cause:  "agents addressed each other 20 times without a person, the last time within 24 hours",
	})
	RoomAgentFailing = declare(Condition{
		Name: "room_agent_failing", Level: Failing, Scope: Room, Of: "room", Trigger: "room_agent_deaf", Kind: "room_agent_failing",
		Title:  "a room agent keeps failing; see its runner's log",
		Remedy: lastMessages,
		Cause:  "three runs in a row have failed or crashed their runner",
	})
	RoomAgentOffline = declare(Condition{
		Name: "room_agent_offline", Level: Failing, Scope: Room, Of: "room", Timing: AfterGrace, CatchAllsOnly: true, Implied: true,
		Title:  "a room agent is offline",
		Remedy: "signalbox roomagents list",
		Cause:  "a [watched agent](../room-agents.md#get-an-alert-when-an-agent-is-offline) is no longer connected",
	})
	RoomAgentDeaf = declare(Condition{
		Name: "room_agent_deaf", Level: Expiring, Scope: Room, Of: "message", Timing: AfterGrace, Remains: true,
		Title:  "messages wait for a room agent that is not listening",
		Remedy: "signalbox rooms explain {id}",
		Cause:  "mentions wait for a room agent or a runner that is not listening",
	})
)
