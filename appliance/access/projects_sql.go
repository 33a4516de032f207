package access

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// ProjectColumns selects a ProjectRow from "projects p".
const ProjectColumns = `p.project_no, p.id, p.slug, p.name, p.description, p.environment, p.timezone, p.retention_days,
	p.is_active, p.default_scheduler_owner, p.allowed_schedulers, p.created_at, p.updated_at, p.retention_follows_server`

// ProjectRow is where a project's columns are scanned to.
type ProjectRow struct {
	p       Project
	allowed *string
}

// Dest lists the scan targets of ProjectColumns.
func (r *ProjectRow) Dest() []any {
	p := &r.p
	return []any{&p.No, &p.ID, &p.Slug, &p.Name, &p.Description, &p.Environment, &p.Timezone, &p.RetentionDays,
		&p.IsActive, &p.DefaultSchedulerOwner, &r.allowed, &p.CreatedAt, &p.UpdatedAt, &p.RetentionFollowsServer}
}

// Project decodes the scanned row.
func (r *ProjectRow) Project() (Project, error) {
	if r.allowed != nil {
		if err := store.FromJSON(*r.allowed, &r.p.AllowedSchedulers); err != nil {
			return Project{}, err
		}
	}
	return r.p, nil
}

func scanProject(row *store.Row) (Project, error) {
	var r ProjectRow
	if err := row.Scan(r.Dest()...); err != nil {
		return Project{}, err
	}
	return r.Project()
}

// selectProjectBySlug finds a project, archived or not.
func selectProjectBySlug(tx store.Reader, slug string) (Project, error) {
	return scanProject(tx.QueryRow(`SELECT `+ProjectColumns+` FROM projects p WHERE p.slug = ?`, slug))
}

// ProjectByID finds a project, archived or not.
func ProjectByID(tx store.Reader, id uuid.UUID) (Project, error) {
	return scanProject(tx.QueryRow(`SELECT `+ProjectColumns+` FROM projects p WHERE p.id = ?`, id))
}

// selectProjects returns projects by slug.
func selectProjects(tx store.Reader, includeArchived bool) ([]Project, error) {
	return store.List(tx, scanProject, `SELECT `+ProjectColumns+` FROM projects p WHERE p.is_active = 1 OR ? ORDER BY p.slug`, includeArchived)
}

// countProjects counts the active projects and all of them.
func countProjects(tx store.Reader) (active, total int, err error) {
	err = tx.QueryRow(`SELECT coalesce(sum(is_active), 0), count(*) FROM projects`).Scan(&active, &total)
	return active, total, err
}

// InsertProject stores a project and returns its number; Conflict when the slug is taken.
func InsertProject(tx *store.Tx, p Project) (int64, error) {
	allowed, err := store.JSONOrNull(p.AllowedSchedulers, p.AllowedSchedulers == nil)
	if err != nil {
		return 0, err
	}
	res, err := tx.Exec(`INSERT INTO projects (id, slug, name, description, environment, timezone, retention_days, is_active,
		default_scheduler_owner, allowed_schedulers, created_at, updated_at, retention_follows_server) VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?)`,
		p.ID, p.Slug, p.Name, p.Description, p.Environment, p.Timezone, p.RetentionDays, p.IsActive,
		p.DefaultSchedulerOwner, allowed, p.CreatedAt, p.UpdatedAt, p.RetentionFollowsServer)
	return res.LastInsertID(), err
}

// UpdateProject stores every changeable field of the project.
func UpdateProject(tx *store.Tx, p Project) error {
	allowed, err := store.JSONOrNull(p.AllowedSchedulers, p.AllowedSchedulers == nil)
	if err != nil {
		return err
	}
	return tx.Do(`UPDATE projects SET slug = ?, name = ?, description = ?, environment = ?, timezone = ?,
		retention_days = ?, is_active = ?, default_scheduler_owner = ?, allowed_schedulers = ?, updated_at = ?,
		retention_follows_server = ? WHERE project_no = ?`,
		p.Slug, p.Name, p.Description, p.Environment, p.Timezone, p.RetentionDays, p.IsActive,
		p.DefaultSchedulerOwner, allowed, p.UpdatedAt, p.RetentionFollowsServer, p.No)
}

// JSONList encodes a list; nil is the empty list.
func JSONList(list []string) (string, error) {
	if list == nil {
		list = []string{}
	}
	return store.JSONText(list)
}
