package shape

// RuleDefinition is what a person says of an automation rule: the body that makes one, and an entry of a file of rules.
type RuleDefinition struct {
	Name              string   `json:"name" toml:"name"`
	Trigger           string   `json:"trigger" toml:"trigger"`
	Task              string   `json:"task,omitempty" toml:"task,omitempty"`
	Queue             string   `json:"queue,omitempty" toml:"queue,omitempty"`
	Engine            string   `json:"engine,omitempty" toml:"engine,omitempty"`
	Exception         string   `json:"exception,omitempty" toml:"exception,omitempty"`
	Message           string   `json:"message,omitempty" toml:"message,omitempty"`
	Agent             string   `json:"agent,omitempty" toml:"agent,omitempty"`
	Failures          int      `json:"failures,omitempty" toml:"failures,omitempty"`
	Within            string   `json:"within,omitempty" toml:"within,omitempty"`
	Depth             int      `json:"depth,omitempty" toml:"depth,omitempty"`
	For               string   `json:"for,omitempty" toml:"for,omitempty"`
	Hours             string   `json:"hours,omitempty" toml:"hours,omitempty"`
	Action            string   `json:"action" toml:"action"`
	Times             int      `json:"times,omitempty" toml:"times,omitempty"`
	Backoff           string   `json:"backoff,omitempty" toml:"backoff,omitempty"`
	RecordedArguments bool     `json:"recorded_arguments,omitempty" toml:"recorded_arguments,omitempty"`
	SkipSteps         bool     `json:"skip_steps,omitempty" toml:"skip_steps,omitempty"`
	UnknownOutcome    bool     `json:"unknown_outcome,omitempty" toml:"unknown_outcome,omitempty"`
	GrowBy            int      `json:"grow_by,omitempty" toml:"grow_by,omitempty"`
	Ceiling           int      `json:"ceiling,omitempty" toml:"ceiling,omitempty"`
	Channels          []string `json:"channels,omitempty" toml:"channels,omitempty"`
	BudgetPerHour     int      `json:"budget_per_hour" toml:"budget_per_hour"`
	StopAfter         int      `json:"stop_after" toml:"stop_after"`
	IsEnabled         bool     `json:"is_enabled" toml:"is_enabled"`
}

// AutomationRule is a rule that acts, with how it fares.
type AutomationRule struct {
	ID            string         `json:"id"`
	Definition    RuleDefinition `json:"definition"`
	Sentence      string         `json:"sentence"`
	State         string         `json:"state" limit:"enum=enabled|disabled|stopped"`
	StoppedAt     *Time          `json:"stopped_at"`
	StoppedReason *string        `json:"stopped_reason"`
	Strikes       int            `json:"strikes"`
	ActedLastHour int            `json:"acted_last_hour"`
	LastRunAt     *Time          `json:"last_run_at"`
	MadeBy        string         `json:"made_by"`
	MadeByName    string         `json:"made_by_name"`
	Warnings      []string       `json:"warnings"`
	CreatedAt     Time           `json:"created_at"`
	UpdatedAt     Time           `json:"updated_at"`
}

// RuleRun is one firing of an automation rule.
type RuleRun struct {
	ID        string  `json:"id"`
	RuleID    *string `json:"rule_id"`
	RuleName  string  `json:"rule_name"`
	Action    string  `json:"action"`
	Engine    *string `json:"engine"`
	Subject   string  `json:"subject"`
	Target    *string `json:"target"`
	Reason    string  `json:"reason"`
	State     string  `json:"state"`
	Outcome   string  `json:"outcome"`
	CommandID *string `json:"command_id"`
	CreatedAt Time    `json:"created_at"`
	ActedAt   *Time   `json:"acted_at"`
	EndedAt   *Time   `json:"ended_at"`
}

// RuleDryRun is what an automation rule would have done in the last week.
type RuleDryRun struct {
	Sentence     string        `json:"sentence"`
	Summary      string        `json:"summary"`
	Since        Time          `json:"since"`
	Fired        int           `json:"fired"`
	BeyondBudget int           `json:"beyond_budget"`
	Examples     []RuleExample `json:"examples"`
	Notes        []string      `json:"notes"`
}

// RuleExample is one time that a rule would have fired.
type RuleExample struct {
	At     Time    `json:"at"`
	Reason string  `json:"reason"`
	Engine *string `json:"engine"`
	TaskID *string `json:"task_id"`
}

// RulesImported is what an import of automation rules does.
type RulesImported struct {
	Changes []RuleChange `json:"changes"`
}

// RuleChange is what it does to one rule.
type RuleChange struct {
	Action   string `json:"action" limit:"enum=create|update|unchanged|delete"`
	Name     string `json:"name"`
	Sentence string `json:"sentence"`
}
