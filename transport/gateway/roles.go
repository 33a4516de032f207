package gateway

import (
	"net/http"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/transport/roomhttp"
)

// role is a role of a room.
type role struct {
	Name         string    `json:"name"`
	Exclusive    bool      `json:"exclusive"`
	Instructions string    `json:"instructions"`
	CreatedAt    time.Time `json:"created_at"`
	UpdatedAt    time.Time `json:"updated_at"`
}

func roleOf(d room.RoleDef) role {
	return role{d.Name, d.Exclusive, d.Instructions, d.CreatedAt, d.UpdatedAt}
}

// newRole is a role as a request defines it.
type newRole struct {
	Name         *string `json:"name"`
	Exclusive    bool    `json:"exclusive"`
	Instructions string  `json:"instructions"`
}

func (n newRole) role(field string) (directory.NewRole, error) {
	name, err := roomhttp.Need(field+"name", n.Name)
	return directory.NewRole{Name: name, Exclusive: n.Exclusive, Instructions: n.Instructions}, err
}

func (s *Server) roles(r *http.Request, p room.Person) (any, error) {
	found, err := s.findRoom(r, p)
	if err != nil {
		return nil, err
	}
	list, err := s.svc.Directory.Roles(r.Context(), found.ID)
	return each(list, roleOf), err
}

func (s *Server) role(r *http.Request, p room.Person) (any, error) {
	found, err := s.findRoom(r, p)
	if err != nil {
		return nil, err
	}
	d, err := s.svc.Directory.Role(r.Context(), found.ID, r.PathValue("role"))
	return roleOf(d), err
}

func (s *Server) createRole(r *http.Request, p room.Person) (any, error) {
	var in newRole
	if err := roomhttp.Decode(r, &in); err != nil {
		return nil, err
	}
	n, err := in.role("")
	if err != nil {
		return nil, err
	}
	d, err := s.svc.Directory.DefineRole(r.Context(), p.Actor(), pathID(r, "room"), n)
	return roleOf(d), err
}

func (s *Server) editRole(r *http.Request, p room.Person) (any, error) {
	var in struct {
		Name         *string `json:"name"`
		Exclusive    *bool   `json:"exclusive"`
		Instructions *string `json:"instructions"`
	}
	if err := roomhttp.Decode(r, &in); err != nil {
		return nil, err
	}
	d, err := s.svc.Directory.EditRole(r.Context(), p.Actor(), pathID(r, "room"), r.PathValue("role"),
		directory.RoleChange{Name: in.Name, Exclusive: in.Exclusive, Instructions: in.Instructions})
	return roleOf(d), err
}

func (s *Server) deleteRole(r *http.Request, p room.Person) (any, error) {
	return done, s.svc.Directory.DeleteRole(r.Context(), p.Actor(), pathID(r, "room"), r.PathValue("role"))
}
