package agentconn

import (
	"errors"
	"fmt"

	"signalbox/appliance/refusal"
	"signalbox/transport/agentwire"
)

// What the operator is told of an agent that is turned away.
var (
	wrongToken = refusal.Reason{Cause: "token", Why: "its token is missing or belongs to no agent",
		Remedy: "Check Z4J_TOKEN, or get a new one with `signalbox agents create NAME`; a token from before a rotation needs secret.previous_secrets."}
	revokedToken = refusal.Reason{Cause: "revoked", Why: "its token is revoked",
		Remedy: "Stop it, or give it a new Z4J_TOKEN from `signalbox agents create NAME`."}
	archivedProject = refusal.Reason{Cause: "archived", Why: "its project is archived",
		Remedy: "Stop it, or run `signalbox projects activate SLUG`."}
	deniedAddress = refusal.Reason{Cause: "address", Why: "its address is not in server.agent_ip_allowlist",
		Remedy: "Add the address; behind a proxy, check server.trusted_proxies."}
	tooOften = refusal.Reason{Cause: "rate", Why: "its address makes too many requests",
		Remedy: "Raise agent.connect_rate_limit; behind a proxy, check server.trusted_proxies."}
	otherProtocol = refusal.Reason{Cause: "version", Why: "it does not speak version " + agentwire.ProtocolVersion + " of the protocol",
		Remedy: "Upgrade the agent."}
)

// frameSettings both cap a WebSocket frame.
const frameSettings = "agent.ws_max_frame and agent.ws_frame_limit"

func frameTooLarge(limit int) refusal.Reason {
	return refusal.Reason{Cause: "frame_size", Why: fmt.Sprintf("it sent a frame of more than %d bytes", limit),
		Remedy: "Raise " + frameSettings + ", or make the results of its tasks smaller.", Lasting: true}
}

func tooManyWorkers(limit int) refusal.Reason {
	return refusal.Reason{Cause: "capacity", Why: fmt.Sprintf("it has reached its limit of connected workers, %d", limit),
		Remedy: "Raise agent.ws_per_agent_cap, or create more agents.", Lasting: true}
}

func tooManySessions(l LPLimits) refusal.Reason {
	return refusal.Reason{Cause: "capacity", Why: fmt.Sprintf("there is no room for another session (%d for each agent, %d in all)", l.PerAgent, l.Total),
		Remedy: "Raise agent.longpoll_sessions_per_agent or agent.longpoll_sessions.", Lasting: true}
}

// unverified explains a signature-class error of a frame from the named agent.
func unverified(err error, name string) refusal.Reason {
	var off *agentwire.ClockError
	switch {
	case errors.As(err, &off):
		direction := "ahead of"
		if off.Ahead < 0 {
			direction = "behind"
		}
		return refusal.Reason{Cause: refusal.CauseClock, Remedy: "Synchronize the clocks of both machines, for example with NTP.",
			Why: fmt.Sprintf("its clock is %.0f s %s the server's, and %.0f s are allowed", off.Ahead.Abs().Seconds(), direction, agentwire.MaxSkew.Seconds())}
	case errors.Is(err, agentwire.ErrSignature):
		return refusal.Reason{Cause: "secret", Why: "its token is valid, but its signing secret is stale or belongs to another project",
			Remedy: "Set Z4J_HMAC_SECRET to what `signalbox agents secret " + name + "` prints, and restart it."}
	}
	return refusal.Reason{Cause: "replay", Why: "it sent a frame twice or out of order (" + err.Error() + ")",
		Remedy: "It starts a new session by itself; if this persists, look for a proxy that repeats requests."}
}
