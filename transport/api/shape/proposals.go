package shape

// Proposal is an action that an agent has proposed. Only the console can decide it.
type Proposal struct {
	Action    string   `json:"action" doc:"retry, bulk_retry, cancel, resolve or resume"`
	Agent     Named    `json:"agent"`
	Project   *string  `json:"project" doc:"Its slug; null for the archive"`
	Engine    *string  `json:"engine"`
	IDs       []string `json:"ids" doc:"Of the tasks, the failure group or the job. Once a bulk retry is approved, only the tasks that it did not skip"`
	Title     string   `json:"title"`
	Effect    string   `json:"effect"`
	Subject   string   `json:"subject" doc:"Lines that name the targets"`
	State     string   `json:"state" doc:"pending, running, done, failed, declined, expired or outdated"`
	ExpiresAt Time     `json:"expires_at"`
	DecidedBy *string  `json:"decided_by" doc:"The user's name"`
	CommandID *string  `json:"command_id" doc:"The command or bulk retry that the approval issued"`
	Outcome   *string  `json:"outcome"`
	MayDecide bool     `json:"may_decide" doc:"Always false outside the console"`

	Replacement *ProposalCard `json:"replacement,omitempty" doc:"The newer proposal that has made this one outdated"`
}

// ProposalCard says where the message of a proposal is in its room.
type ProposalCard struct {
	ID       string  `json:"id"`
	ThreadID *string `json:"thread_id"`
	Position int64   `json:"position"`
}
