package shape

import (
	"encoding/json"
	"fmt"

	"github.com/google/uuid"
)

// Agent is an agent (agents H.4).
type Agent struct {
	ID                string              `json:"id"`
	ProjectID         string              `json:"project_id"`
	Name              string              `json:"name"`
	State             string              `json:"state"`
	ProtocolVersion   string              `json:"protocol_version"`
	FrameworkAdapter  string              `json:"framework_adapter"`
	EngineAdapters    []string            `json:"engine_adapters"`
	SchedulerAdapters []string            `json:"scheduler_adapters"`
	Capabilities      map[string][]string `json:"capabilities"`
	LastSeenAt        *Time               `json:"last_seen_at"`
	LastConnectAt     *Time               `json:"last_connect_at"`
	CreatedAt         Time                `json:"created_at"`
	IsOutdated        bool                `json:"is_outdated"`
	HostName          *string             `json:"host_name"`
	AgentVersion      *string             `json:"agent_version"`
	VersionStatus     *string             `json:"version_status"`
	RevokedAt         *Time               `json:"revoked_at,omitempty"`
}

// MintedAgent is the one answer that holds an agent's credentials (agents A.4).
type MintedAgent struct {
	Agent      Agent  `json:"agent"`
	Token      string `json:"token"`
	HMACSecret string `json:"hmac_secret"`
}

// AgentDetail is AgentPublic with what is known of the agent's processes.
type AgentDetail struct {
	Agent
	Sessions        []Session       `json:"sessions"`
	Workers         []WorkerSlot    `json:"workers"`
	RuntimeFeatures []string        `json:"runtime_features"`
	TelemetryLoss   []TelemetryLoss `json:"telemetry_loss" doc:"Data that the agent reports as lost"`
	DeclaredEngines []string        `json:"declared_engines"`
	Notes           []string        `json:"notes" doc:"Why it is refused, and why it gets no commands or scheduled runs"`
	Refusals        []string        `json:"refusals" doc:"The notes on why it is refused"`

	MoreWorkers       bool `json:"more_workers,omitempty" doc:"workers is cut at 1,000; agent-workers lists all"`
	MoreTelemetryLoss bool `json:"more_telemetry_loss,omitempty" doc:"telemetry_loss is cut at 100, and there are older losses"`
}

// MaxTelemetryLosses is the most that an AgentDetail lists.
const MaxTelemetryLosses = 100

// SlotsQuery selects a page of worker slots.
type SlotsQuery struct {
	Paged bool `json:"paged" doc:"Return a page instead of an array"`
	PageQuery
}

// TelemetryLoss is what an agent says it lost of one buffer and run.
type TelemetryLoss struct {
	BufferID  string          `json:"buffer_id"`
	RuntimeID string          `json:"runtime_id"`
	FirstAt   Time            `json:"first_at"`
	UpdatedAt Time            `json:"updated_at"`
	Figures   json.RawMessage `json:"figures"`
}

// Session is one live socket or poll of an agent.
type Session struct {
	Transport   string  `json:"transport"`
	SessionID   string  `json:"session_id"`
	WorkerID    *string `json:"worker_id"`
	WorkerRole  *string `json:"worker_role"`
	RemoteAddr  string  `json:"remote_addr"`
	ConnectedAt Time    `json:"connected_at"`
	LastFrameAt *Time   `json:"last_frame_at"`
}

// WorkerSlot is a row of agent_workers (agents B.5).
type WorkerSlot struct {
	ID            string  `json:"id"`
	AgentID       string  `json:"agent_id"`
	ProjectID     string  `json:"project_id"`
	WorkerID      *string `json:"worker_id"`
	Role          *string `json:"role"`
	Framework     string  `json:"framework"`
	PID           *int    `json:"pid"`
	StartedAt     *Time   `json:"started_at"`
	State         string  `json:"state"`
	LastSeenAt    Time    `json:"last_seen_at"`
	LastConnectAt Time    `json:"last_connect_at"`
	CreatedAt     Time    `json:"created_at"`
	UpdatedAt     Time    `json:"updated_at"`
}

// AgentSample is one agent_status frame (agents D.3).
type AgentSample struct {
	CapturedAt Time            `json:"captured_at"`
	ReceivedAt Time            `json:"received_at"`
	Payload    json.RawMessage `json:"payload"`
}

// AgentSecret is the key with which an agent signs its frames.
type AgentSecret struct {
	AgentID    uuid.UUID `json:"agent_id"`
	HMACSecret string    `json:"hmac_secret"`
}

// Project is a project (agents H.4).
type Project struct {
	ID                    string   `json:"id"`
	Slug                  string   `json:"slug"`
	Name                  string   `json:"name"`
	Description           *string  `json:"description"`
	Environment           string   `json:"environment"`
	Timezone              string   `json:"timezone"`
	RetentionDays         int      `json:"retention_days"`
	IsActive              bool     `json:"is_active"`
	DefaultSchedulerOwner string   `json:"default_scheduler_owner"`
	AllowedSchedulers     []string `json:"allowed_schedulers" limit:"nullable" doc:"null: any"`
	CreatedAt             Time     `json:"created_at"`
	UpdatedAt             Time     `json:"updated_at"`

	EffectiveRetentionDays int `json:"effective_retention_days" doc:"retention_days, capped by the server's agent.event_retention_days"`
}

// KeptDays is the retention that applies, as far as the server reports it.
func (p Project) KeptDays() int {
	if p.EffectiveRetentionDays == 0 {
		return p.RetentionDays
	}
	return p.EffectiveRetentionDays
}

// RetentionNote names the setting to raise if the server keeps less than the project asks for.
func (p Project) RetentionNote() string {
	if p.KeptDays() == p.RetentionDays {
		return ""
	}
	return fmt.Sprintf("The server caps retention at %dd. To keep %dd, raise agent.event_retention_days and restart it.", p.KeptDays(), p.RetentionDays)
}

// APIKey is an API key without the key.
type APIKey struct {
	ID            string   `json:"id"`
	Name          string   `json:"name"`
	Prefix        string   `json:"prefix"`
	Role          string   `json:"role"`
	Scopes        []string `json:"scopes"`
	ProjectID     *string  `json:"project_id"`
	CreatedBy     string   `json:"created_by"`
	CreatedByName *string  `json:"created_by_name,omitempty"`
	Person        *Named   `json:"person,omitempty"` // whose rights bound the key
	CreatedAt     Time     `json:"created_at"`
	ExpiresAt     *Time    `json:"expires_at"`
	LastUsedAt    *Time    `json:"last_used_at"`
	RevokedAt     *Time    `json:"revoked_at,omitempty"`

	ReadsPrivateRooms bool `json:"reads_private_rooms" doc:"Includes direct chats. A personal key reads only those that its user can"`
}

// MintedAPIKey is a new key with its token, which is shown once.
type MintedAPIKey struct {
	APIKey
	Token   string `json:"token"`
	Warning string `json:"warning,omitempty" doc:"Set if the key can read private rooms"`
}

// Membership is a person's role in a project, or with a null project in all.
type Membership struct {
	PersonID    string  `json:"person_id"`
	Name        string  `json:"name"`
	Email       string  `json:"email"`
	Disabled    bool    `json:"disabled"`
	ProjectID   *string `json:"project_id"`
	ProjectSlug *string `json:"project_slug"`
	Role        string  `json:"role"`
	CreatedAt   Time    `json:"created_at"`
	UpdatedAt   Time    `json:"updated_at"`
}
