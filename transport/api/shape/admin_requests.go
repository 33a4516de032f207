package shape

import "signalbox/transport/api/bind"

// AttentionQuery filters what needs attention.
type AttentionQuery struct {
	Project string `json:"project" check:"min=1,max=200" doc:"Slug: list only what concerns this project"`
}

// ResolveQuery looks up the ids in a project that a prefix or a name matches.
type ResolveQuery struct {
	Kind   string `json:"kind" check:"required,enum=agent|command|failure|schedule|fire|apikey"`
	Prefix string `json:"prefix" check:"required,min=1,max=200"`
}

// NewBackup copies the database to a file on the server's machine.
type NewBackup struct {
	Path string `json:"path" check:"required" limit:"bytes=4096" doc:"Absolute, in an existing directory"`
}

// VerifyBackup selects the backup of a restore test.
type VerifyBackup struct {
	Path *string `json:"path,omitzero" limit:"bytes=4096" doc:"Absolute: a backup, or a directory for its newest. Default: backup.dir"`
}

// CheckDatabaseQuery says how thorough an integrity check is.
type CheckDatabaseQuery struct {
	Quick bool `json:"quick" doc:"Do not compare indexes with tables"`
}

// HeldQuery limits the list of held work.
type HeldQuery struct {
	Limit int `json:"limit" check:"min=1,max=2147483647" doc:"Default: all"`
}

// HeldSelection selects held work, by exactly one of its fields.
type HeldSelection struct {
	IDs []string `json:"ids,omitzero" check:"max=1000" doc:"UUIDs of held items"`
	All bool     `json:"all,omitzero"`
}

// DisableSetups selects what to disable.
type DisableSetups struct {
	IDs []UUID `json:"ids" check:"max=10000" limit:"required,min=1" doc:"An id that is not in the list of setups is ignored"`
}

// NewConsoleLink creates a link that signs in the machine's administrator, or sets a user's password.
type NewConsoleLink struct {
	PersonID       UUID `json:"person_id,omitzero"`
	ResetTwoFactor bool `json:"reset_two_factor,omitzero" doc:"Only with person_id"`
}

// NewPasswordLink creates a link that sets a user's password.
type NewPasswordLink struct {
	ResetTwoFactor bool `json:"reset_two_factor,omitzero"`
}

// SessionsQuery filters the list of sessions.
type SessionsQuery struct {
	PersonID UUID `json:"person_id"`
}

// NewInvitation invites a user.
type NewInvitation struct {
	Email     string `json:"email" check:"required" limit:"bytes=254"`
	Role      string `json:"role,omitzero" limit:"enum=viewer|operator|admin|auditor" doc:"Absent: rooms only"`
	ProjectID UUID   `json:"project_id,omitzero" doc:"Absent: all projects"`
	RoomID    UUID   `json:"room_id,omitzero" doc:"A room that the caller manages; a new user becomes a guest"`
}

// ProjectsQuery filters the list of projects.
type ProjectsQuery struct {
	IncludeArchived bool `json:"include_archived" doc:"Needs the admin role in all projects"`
}

// NewProject creates a project.
type NewProject struct {
	Slug                  string   `json:"slug" check:"required" limit:"min=3,max=50" doc:"a-z, 0-9 and inner hyphens"`
	Name                  string   `json:"name" check:"required" limit:"min=1,max=200"`
	Description           *string  `json:"description,omitzero" limit:"max=2000"`
	Environment           string   `json:"environment,omitzero" limit:"max=40" doc:"Default: production"`
	Timezone              string   `json:"timezone,omitzero" doc:"IANA name; default: UTC"`
	RetentionDays         *int     `json:"retention_days,omitzero" limit:"min=1,max=3650" doc:"Default: 30, or the server's agent.event_retention_days while that is more"`
	DefaultSchedulerOwner string   `json:"default_scheduler_owner,omitzero" limit:"max=40" doc:"Default: z4j-scheduler"`
	AllowedSchedulers     []string `json:"allowed_schedulers,omitzero" check:"max=1000" limit:"max=32,each=40" doc:"Default: any"`
}

// ProjectPatch changes a project, or restores an archived one.
type ProjectPatch struct {
	IsActive *bool `json:"is_active,omitzero" doc:"Must be true and the only field"`

	Slug                  *string `json:"slug,omitzero" limit:"min=3,max=50"`
	Name                  *string `json:"name,omitzero" limit:"min=1,max=200"`
	Environment           *string `json:"environment,omitzero" limit:"min=1,max=40"`
	Timezone              *string `json:"timezone,omitzero"`
	RetentionDays         *int    `json:"retention_days,omitzero" limit:"min=1,max=3650"`
	DefaultSchedulerOwner *string `json:"default_scheduler_owner,omitzero" limit:"min=1,max=40"`

	Description       bind.Nullable[string]   `json:"description,omitzero" limit:"max=2000"`
	AllowedSchedulers bind.Nullable[[]string] `json:"allowed_schedulers,omitzero" check:"max=1000" limit:"max=32,each=40" doc:"null: any"`
}

// NewMembership gives a user a role.
type NewMembership struct {
	Person string `json:"person" check:"required" limit:"max=254" doc:"Id, email or name"`
	Role   string `json:"role" check:"required" limit:"enum=viewer|operator|admin|auditor"`
}
