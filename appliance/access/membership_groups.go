package access

import (
	"maps"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// SyncMemberships makes the memberships that a user has from a source equal to roles, whose keys are slugs, or "" for all
// projects. A membership given by hand or by another source stays as it is. It returns the slugs that name no project.
func (d *Directory) SyncMemberships(tx *store.Tx, by Principal, person uuid.UUID, source string, roles map[string]Role) (unknown []string, err error) {
	has, err := membershipsOf(tx, person)
	if err != nil {
		return nil, err
	}
	missing := maps.Clone(roles)
	for _, m := range has {
		slug := optional.Value(m.ProjectSlug)
		delete(missing, slug)
		if m.source == source && m.Role != roles[slug] {
			if err := d.changeSynced(tx, by, m, roles[slug]); err != nil {
				return nil, err
			}
		}
	}
	for _, slug := range slices.Sorted(maps.Keys(missing)) {
		if err := d.addSynced(tx, by, person, source, slug, roles[slug]); fault.Is(err, fault.NotFound) {
			unknown = append(unknown, slug)
		} else if err != nil {
			return nil, err
		}
	}
	return unknown, nil
}

// changeSynced removes the membership if the role is "".
func (d *Directory) changeSynced(tx *store.Tx, by Principal, m Membership, role Role) (err error) {
	action, meta := "membership.revoked", map[string]any{"source": m.source}
	if role == "" {
		err = deleteMembership(tx, m.no)
	} else {
		action, meta["from"], m.Role = "membership.updated", m.Role, role
		err = setMembershipRole(tx, m.no, role, m.source)
	}
	if err != nil {
		return err
	}
	return d.membershipChanged(tx, by, action, m, meta)
}

func (d *Directory) addSynced(tx *store.Tx, by Principal, person uuid.UUID, source, slug string, role Role) error {
	var project *uuid.UUID
	if slug != "" {
		p, err := selectProjectBySlug(tx, slug)
		if err != nil {
			return err
		}
		project = &p.ID
	}
	if err := addMembership(tx, person, role, project, source); err != nil {
		return err
	}
	m, err := membershipIn(tx, person, project)
	if err != nil {
		return err
	}
	return d.membershipChanged(tx, by, "membership.granted", m, map[string]any{"source": source})
}
