package shape

// Question is an agent's request for approval. Its text is the body of its message. No API key can answer it.
type Question struct {
	Code      string  `json:"code" doc:"Names it in !approve and !reject"`
	State     string  `json:"state" doc:"pending, approved, rejected, expired or withdrawn"`
	ExpiresAt Time    `json:"expires_at"`
	DecidedBy *string `json:"decided_by" doc:"The user's name"`
	MayAnswer bool    `json:"may_answer" doc:"Always false outside the console"`
}

// Approvers are the users who may answer an agent's questions, in the rooms that they can read.
type Approvers struct {
	Users []Named `json:"users"`
	Named bool    `json:"named" doc:"If false, they are the default: the agent's owner, or the admins if that is the operator user"`
}

// SetApprovers replaces an agent's approvers.
type SetApprovers struct {
	PersonIDs []UUID `json:"person_ids" check:"max=200" limit:"required" doc:"An empty list restores the default"`
}
