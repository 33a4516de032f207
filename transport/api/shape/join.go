package shape

// NewDaemonInvitation asks for a link by which one machine joins.
type NewDaemonInvitation struct {
	Name    string `json:"name,omitzero" limit:"bytes=63" doc:"Of the daemon; default: the machine chooses"`
	Address string `json:"address,omitzero" check:"max=512" doc:"The server as that machine reaches it: a URL, or HOST[:PORT]"`
}

// DaemonInvitation is shown once.
type DaemonInvitation struct {
	ID        string  `json:"id"`
	Name      *string `json:"name"`
	Link      string  `json:"link" doc:"The argument of signalbox daemon join"`
	LocalOnly bool    `json:"local_only" doc:"The link works only on the server's own machine"`
	ExpiresAt Time    `json:"expires_at"`
}

// PolicyRoute is a route that a policy needs.
type PolicyRoute struct {
	Source  JobPeer `json:"source"`
	Target  JobPeer `json:"target"`
	Created bool    `json:"created" doc:"By this request"`
	Route   *Route  `json:"route"`
	Error   *string `json:"error" doc:"Why none could be created"`
}

// PolicyRoutes are the routes from the source of a policy to its targets.
type PolicyRoutes struct {
	Routes    []PolicyRoute `json:"routes"`
	Undecided bool          `json:"undecided" doc:"More copies are wanted, and the rule does not say which of several daemons get them"`
}
