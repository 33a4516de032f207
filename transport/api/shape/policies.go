package shape

import "signalbox/appliance/archive/control/batch"

// PolicyPlace is a daemon that gets copies.
type PolicyPlace struct {
	Daemon string `json:"daemon"` // id
	Root   string `json:"root,omitempty"`
}

// PolicyGiveUp says when the source is given up.
type PolicyGiveUp struct {
	SeededSeconds     int64   `json:"seeded_seconds,omitempty"`
	Ratio             float64 `json:"ratio,omitempty"`
	RetentionSeconds  *int64  `json:"retention_seconds,omitempty"`
	AllowLibraryLinks bool    `json:"allow_library_links,omitempty"`
}

// PolicyRule is what a policy says, in the form in which it is written, too.
type PolicyRule struct {
	Source        string          `json:"source"` // id of a daemon
	Select        batch.Selection `json:"select"`
	Copies        int             `json:"copies"`
	On            []PolicyPlace   `json:"on,omitempty"`
	To            []PolicyPlace   `json:"to,omitempty"`
	GiveUp        *PolicyGiveUp   `json:"give_up,omitempty"`
	Refresh       bool            `json:"refresh,omitempty"`
	KeepFreeBytes uint64          `json:"keep_free_bytes,omitempty"`
	Hours         string          `json:"hours,omitempty"`
	EverySeconds  int64           `json:"every_seconds,omitempty"`
}

// ArchivePolicy keeps copies by itself.
type ArchivePolicy struct {
	ID         string            `json:"id"` // also of its batch
	Name       string            `json:"name"`
	Enabled    bool              `json:"enabled"`
	Paused     bool              `json:"paused"` // its batch is
	Revision   int64             `json:"revision"`
	Text       string            `json:"text"`
	Rule       PolicyRule        `json:"rule"`
	Daemons    map[string]string `json:"daemons"` // names, by the ids of the rule
	Unmet      int               `json:"unmet"`   // pieces of content; 0 unless it is enabled
	UnmetWhy   *string           `json:"unmet_why"`
	UnmetSince *Time             `json:"unmet_since"`
	CreatedBy  string            `json:"created_by"`
	CreatedAt  Time              `json:"created_at"`
	UpdatedAt  Time              `json:"updated_at"`
}

// JobPolicy is the policy that made a job. The job's own created_by is whoever had enabled the policy.
type JobPolicy struct {
	ID            string  `json:"id"`
	Name          string  `json:"name"`
	CreatedBy     string  `json:"created_by"`
	CreatedByName *string `json:"created_by_name"`
	CreatedByKind string  `json:"created_by_kind"` // as of a SetupAct
}

// Creator is the kind and name of whoever created the policy.
func (p JobPolicy) Creator() string {
	if p.CreatedByName == nil {
		return p.CreatedBy
	}
	return SetupAct{Kind: p.CreatedByKind, Name: *p.CreatedByName}.Who()
}

// PolicyStep is a job that a policy wants.
type PolicyStep struct {
	Operation string  `json:"operation"` // transfer, refresh, adopt or evict
	Source    JobPeer `json:"source"`
	Target    JobPeer `json:"target"`
	Root      *string `json:"root"`
	Reason    string  `json:"reason"`
}

// PolicyDecision is what a policy makes of one piece of content.
type PolicyDecision struct {
	Content   string      `json:"content"`
	Name      string      `json:"name"`
	Bytes     uint64      `json:"bytes"`
	Copies    int         `json:"copies"` // that count
	At        []string    `json:"at"`
	Verdict   string      `json:"verdict"`
	Why       string      `json:"why"`
	Step      *PolicyStep `json:"step"`
	RetryAt   *Time       `json:"retry_at"`
	CalledOff bool        `json:"called_off"` // a person has cancelled its step; a retry of the policy allows it again
}

// PolicyWork sums up the steps of one kind at one daemon: where copies are made or verified, or given up.
type PolicyWork struct {
	Operation string  `json:"operation"`
	Daemon    string  `json:"daemon"`
	Root      *string `json:"root"`
	Items     int     `json:"items"`
	Bytes     uint64  `json:"bytes"`
}

// PolicyPlan is what a policy would do now, with a page of its decisions.
type PolicyPlan struct {
	Policy     ArchivePolicy    `json:"policy"`
	Counts     map[string]int   `json:"counts"` // by verdict; all verdicts are there
	Work       []PolicyWork     `json:"work"`
	Notes      []string         `json:"notes"`
	Items      []PolicyDecision `json:"items"`
	NextCursor *string          `json:"next_cursor"`
}
