package notify

import (
	"cmp"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/trigger"
	"signalbox/store"
)

// audience says who may know of an occurrence. It is stored with groups and messages.
type audience struct {
	ProjectNo int64     `json:"project_no,omitempty"` // 0: the whole server
	Scope     string    `json:"scope,omitempty"`
	AdminOnly bool      `json:"admin_only,omitempty"`
	RoomID    uuid.UUID `json:"room_id,omitzero"`
}

// archiveReaders may know the names of content, machines and policies.
var archiveReaders = audience{Scope: "archive"}

func (o *Occurrence) audience() audience {
	return audience{o.ProjectNo, cmp.Or(o.Scope, trigger.Of(string(o.Trigger)).Scope, "home"), o.AdminOnly, o.RoomID}
}

func (a audience) includes(tx store.Reader, who access.Principal) (bool, error) {
	if a.RoomID != uuid.Nil {
		return readsRoom(tx, who, a.RoomID)
	}
	var in *uuid.UUID
	if a.ProjectNo != 0 {
		p, err := selectProject(tx, a.ProjectNo)
		if err != nil {
			return false, err
		}
		in = &p.ID
	}
	role := access.Viewer
	if a.AdminOnly {
		role = access.Admin
	}
	return access.Authorize(who, a.Scope, false, role, in) == nil, nil
}

// includesOwners checks the present permissions of whoever saved a rule and of whoever chose where its channel leads. Without the
// second, a project's admin could redirect the alerts of other projects. Old channels have no recorded owner.
func (a audience) includesOwners(tx store.Reader, ruleOwner string, c *Channel) (bool, error) {
	for _, id := range slices.Compact([]string{ruleOwner, cmp.Or(c.SettingsBy, ruleOwner)}) {
		who, err := access.PrincipalByID(tx, id)
		if isGone(err) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		ok, err := a.includes(tx, who)
		if err != nil || !ok {
			return false, err
		}
	}
	return true, nil
}

// isOpen reports whether a rule needs no permission for an occurrence: that of its own project, or one of the server or the
// archive that it asks for by its trigger. Those messages name nothing private.
func (r *IndexRow) isOpen(a audience) bool {
	if a.AdminOnly {
		return false
	}
	return a.ProjectNo == r.ProjectNo || r.Trigger != NeedsAttention && (a.Scope == "home" || a.Scope == "archive")
}

func (r *IndexRow) maySend(tx store.Reader, c *Channel, a audience) (bool, error) {
	if r.isOpen(a) {
		return true, nil
	}
	return a.includesOwners(tx, r.MadeBy, c)
}

// mayName decides whether a message carries its label. Rules for one trigger never name content or machines, only policies.
func (r *IndexRow) mayName(tx store.Reader, c *Channel, newest *sample) (bool, error) {
	if newest.Label == "" || r.Trigger != NeedsAttention && newest.Links["policy_id"] == "" {
		return false, nil
	}
	return archiveReaders.includesOwners(tx, r.MadeBy, c)
}

// restriction keeps a message in the delivery history from those of the project's readers who may not know of it.
type restriction struct {
	Audience *audience  `json:"audience,omitempty"` // nil: all of them
	Others   []audience `json:"others,omitempty"`   // that a reader must belong to as well
	Unnamed  *body      `json:"unnamed,omitempty"`  // the message without its label
}

// coversServer reports whether a catch-all may send what happens in every project and on the server to all its channels.
func coversServer(tx store.Reader, r *Rule) (bool, error) {
	for _, id := range r.Channels {
		c, err := selectChannel(tx, r.ProjectNo, id)
		if err != nil {
			return false, err
		}
		for _, scope := range trigger.Scopes() {
			ok, err := audience{Scope: scope}.includesOwners(tx, r.MadeBy, &c)
			if err != nil || !ok {
				return false, err
			}
		}
	}
	return true, nil
}

// HasCatchAllFor reports whether a needs_attention rule sends an enabled channel what concerns a resource of a project, or of the server.
func (s *Service) HasCatchAllFor(tx store.Reader, projectNo int64, resource string) (bool, error) {
	for _, r := range s.index.current().catchAlls(projectNo) {
		for i := range r.Channels {
			allowed, err := r.maySend(tx, &r.Channels[i], audience{ProjectNo: projectNo, Scope: resource})
			if err != nil || allowed {
				return allowed, err
			}
		}
	}
	return false, nil
}

// isGone reports whether an error of access.PrincipalByID means that the key or account is no longer valid.
func isGone(err error) bool {
	return fault.Is(err, fault.Unauthenticated) || fault.Is(err, fault.Forbidden)
}
