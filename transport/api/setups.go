package api

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/maker"
	"signalbox/appliance/room/identity"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func setupRoutes() []route {
	list := func(find subjectFinder) operation { return noInput[shape.Setups](find.list) }
	disable := func(find subjectFinder) operation { return withBody[shape.DisableSetups, shape.Setups](find.disable) }
	const (
		listed   = " It has [what is still active](security.md#review-what-they-set-up), also after its creator was revoked or disabled."
		disabled = " Each item also needs the permission of its own route. The response lists what is left and what was disabled."
	)
	return section{title: "Setups", where: everywhere, readers: access.Admin, writers: access.Admin}.of(
		route{at: "GET /api-keys/{id:uuid}/setups", id: "listAPIKeySetups", op: list((*API).keyName),
			where: own, resource: "auth", about: "List what an API key set up." + listed},
		route{at: "POST /api-keys/{id:uuid}/setups/disable", id: "disableAPIKeySetups", op: disable((*API).keyName),
			where: own, resource: "auth", about: "Disable what an API key set up." + disabled},
		route{at: "GET /people/{id:uuid}/setups", id: "listUserSetups", op: list((*API).personName),
			resource: "users", about: "List what a user set up." + listed},
		route{at: "POST /people/{id:uuid}/setups/disable", id: "disableUserSetups", op: disable((*API).personName),
			resource: "users", about: "Disable what a user set up." + disabled},
		route{at: "GET /registration-keys/{id:uuid}/setups", id: "listRegistrationKeySetups", op: list((*API).registrationKeyName),
			resource: roomsResource, about: "List what a registration key set up." + listed},
		route{at: "POST /registration-keys/{id:uuid}/setups/disable", id: "disableRegistrationKeySetups",
			op:       disable((*API).registrationKeyName),
			resource: roomsResource, about: "Disable what a registration key set up." + disabled},
	)
}

// subjectFinder returns the name of the key or user that a path names. NotFound unless the caller may see it.
type subjectFinder func(*API, *call, uuid.UUID) (string, error)

func (a *API) keyName(c *call, id uuid.UUID) (string, error) {
	k, err := a.Access.APIKey(c.Context(), c.who, id)
	return k.Name, err
}

func (a *API) personName(c *call, id uuid.UUID) (string, error) {
	p, err := a.Rooms.Identity.Person(c.Context(), id)
	return p.Name, err
}

func (a *API) registrationKeyName(c *call, id uuid.UUID) (string, error) {
	ctx, by, err := a.actor(c)
	if err != nil {
		return "", err
	}
	keys, err := a.Rooms.Identity.Keys(ctx, ownedBy(by), true)
	if err != nil {
		return "", err
	}
	at := slices.IndexFunc(keys, func(k identity.Key) bool { return k.ID == id })
	if at < 0 {
		return "", fault.New(fault.NotFound, "registration key not found")
	}
	return keys[at].Label, nil
}

// setupRoute says how the API reaches the things of one kind.
type setupRoute struct {
	path           string // of one of them, up to its id; {slug} is its project
	resource       string
	reader, writer access.Role
	patch          any // the body of a PATCH that disables it, or nil
}

var setupKinds = map[maker.Kind]setupRoute{
	maker.APIKey:          {"/api-keys/", "auth", access.Admin, access.Admin, nil},
	maker.RegistrationKey: {"/registration-keys/", roomsResource, access.Admin, access.Admin, nil},
	maker.Invitation:      {"/invitations/", "memberships", access.Admin, access.Admin, nil},
	maker.Channel: {"/projects/{slug}/notifications/channels/", "notifications", access.Viewer, access.Admin,
		shape.ChannelPatch{IsEnabled: new(false)}},
	maker.NotificationRule: {"/projects/{slug}/notifications/rules/", "notifications", access.Viewer, access.Admin,
		shape.NotificationRulePatch{IsEnabled: new(false)}},
	maker.AutomationRule: {"/projects/{slug}/rules/", "rules", access.Viewer, access.Operator,
		shape.AutomationPatch{AutomationOptions: shape.AutomationOptions{IsEnabled: bind.Set(new(false))}}},
	maker.Broker:    {"/projects/{slug}/brokers/", "queues", access.Viewer, access.Admin, nil},
	maker.Schedule:  {"/projects/{slug}/schedules/", "schedules", access.Viewer, access.Operator, nil},
	maker.BulkRetry: {"/projects/{slug}/bulk-retry-requests/", "commands", access.Viewer, access.Operator, nil},
	maker.Command:   {"/projects/{slug}/commands/", "commands", access.Viewer, access.Operator, nil},
	maker.Policy:    {policiesBase + "/", archiveResource, access.Viewer, access.Operator, nil},
	maker.Batch:     {"/batches/", archiveResource, access.Viewer, access.Operator, nil},
	maker.Job:       {"/jobs/", archiveResource, access.Viewer, access.Operator, nil},
	maker.Route:     {"/routes/", archiveResource, access.Viewer, access.Operator, nil},
	maker.Worker:    {"/projects/{slug}/agents/", "agents", access.Viewer, access.Admin, nil},
	maker.RoomAgent: {"/room-agents/", roomsResource, access.Viewer, access.Admin, nil},
	maker.RoomGrant: {"/room-grants/", "memberships", access.Admin, access.Admin, nil},
	maker.Bridge:    {"/bridges/", roomsResource, access.Viewer, access.Admin, shape.BridgePatch{Enabled: new(false)}},
	maker.Person:    {"/people/", "users", access.Viewer, access.Admin, nil},
}

// mayTouch decides what is listed and offered. Whether a thing is disabled is decided by its own route.
func mayTouch(who access.Principal, it *maker.Setup, write bool) bool {
	k := setupKinds[it.Kind]
	role, owns := k.reader, who.Personal() && it.OwnerID == who.PersonID
	if write {
		role = k.writer
	}
	if k.resource == roomsResource {
		return mayInRooms(who, write, role) == nil && (owns || !who.Personal() || who.RoomAdmin)
	}
	return owns && who.Kind == access.KindPerson || access.Authorize(who, k.resource, write, role, it.ProjectID) == nil
}

// whyBlocked is empty for what the caller can disable here.
func whyBlocked(who access.Principal, it *maker.Setup) string {
	switch {
	case !mayTouch(who, it, true):
		return "you lack the permission"
	case it.ProjectArchived && strings.Contains(setupKinds[it.Kind].path, "{slug}"):
		return "its project is archived; it acts again when the project is restored"
	case it.Kind == maker.Person && who.RoomGuest && !it.Guest:
		return "a guest may disable only other guests"
	case it.ID == who.PersonID:
		return "this is your own account"
	}
	return ""
}

func showSetupAct(a *maker.Act) *shape.SetupAct {
	if a == nil || a.Principal == "" {
		return nil
	}
	return &shape.SetupAct{ID: a.Principal, Name: a.Name, Kind: a.Kind, Created: a.Created, At: shape.Time(a.At)}
}

func showSetup(who access.Principal, it *maker.Setup) shape.Setup {
	return shape.Setup{Kind: string(it.Kind), ID: it.ID.String(), Name: it.Name, Detail: it.Detail, Project: optional.Of(it.Project),
		By: showSetupAct(&it.By), LastChangedBy: showSetupAct(it.Later), Action: string(it.Action), Blocked: optional.Of(whyBlocked(who, it))}
}

// setups returns the response for the subject of the path, and the items of it.
func (find subjectFinder) setups(a *API, c *call) (out shape.Setups, items []maker.Setup, err error) {
	id := c.id("id")
	if out.Name, err = find(a, c, id); err != nil {
		return out, nil, err
	}
	r, err := a.Makers.SetUpBy(c.Context(), id, c.who.ID)
	total := len(r.Setups) + len(r.Unknown)
	hidden := func(it maker.Setup) bool { return !mayTouch(c.who, &it, false) }
	show := func(it *maker.Setup) shape.Setup { return showSetup(c.who, it) }
	items = slices.DeleteFunc(r.Setups, hidden)
	out.Items, out.Unknown, out.Disabled = each(items, show), each(slices.DeleteFunc(r.Unknown, hidden), show), []shape.Setup{}
	out.Hidden = total - len(out.Items) - len(out.Unknown)
	return out, items, err
}

func (find subjectFinder) list(a *API, c *call) (shape.Setups, error) {
	out, _, err := find.setups(a, c)
	return out, err
}

// disable takes ids, so that nothing is disabled that the caller has not seen.
func (find subjectFinder) disable(a *API, c *call, in shape.DisableSetups) (shape.Setups, error) {
	ids := shape.IDs(in.IDs)
	if len(ids) == 0 {
		return shape.Setups{}, invalid(inBody, "ids", "must name at least one item")
	}
	_, items, err := find.setups(a, c)
	if err != nil {
		return shape.Setups{}, err
	}
	items = slices.DeleteFunc(items, func(it maker.Setup) bool { return !slices.Contains(ids, it.ID) })
	inner, failures := innerCaller{a, c, a.Client()}, map[string]string{}
	for i := range items {
		if why := inner.disable(&items[i]); why != "" {
			failures[items[i].ID.String()] = why
		}
	}
	out, _, err := find.setups(a, c)
	if err != nil {
		return shape.Setups{}, err
	}
	// A route may only have asked somebody else, such as another scheduler. So a thing is disabled when it is no longer listed,
	// except for a room agent, which is listed until its key is rotated but may keep a connection.
	for i := range items {
		tried := showSetup(c.who, &items[i])
		why, failed := failures[tried.ID]
		at := slices.IndexFunc(out.Items, func(left shape.Setup) bool { return left.ID == tried.ID })
		switch {
		case at >= 0 && failed:
			out.Items[at].Error = &why
		case at >= 0:
			out.Items[at].Error = optional.Of(cmp.Or(optional.Value(out.Items[at].Blocked), "the request was accepted, but it is still active"))
		case failed && items[i].Kind == maker.RoomAgent:
			tried.Error = &why
			out.Items = append(out.Items, tried)
		default:
			out.Disabled = append(out.Disabled, tried)
		}
	}
	return out, nil
}

// innerCaller calls other routes as the caller of a request, so that each checks permissions and writes its audit row as always.
type innerCaller struct {
	api    *API
	outer  *call
	client *Client
}

func (in innerCaller) call(method, path string, body any) error {
	prove := func(context.Context) (access.Principal, error) { return in.api.principal(in.outer.Request) }
	return in.client.Call(in.outer.Context(), prove, method, path, body, nil)
}

// disable returns why it failed, or nothing.
func (in innerCaller) disable(it *maker.Setup) string {
	if why := whyBlocked(in.outer.who, it); why != "" {
		return why
	}
	k := setupKinds[it.Kind]
	path := strings.Replace(k.path, "{slug}", it.Project, 1) + it.ID.String()
	var err error
	switch {
	case k.patch != nil:
		err = in.call(http.MethodPatch, path, k.patch)
	case it.Kind == maker.Schedule:
		err = in.call(http.MethodPost, path+"/disable?"+bind.Values(shape.DisableScheduleQuery{Withdraw: true}).Encode(), nil)
	case it.Action == maker.Revoke || it.Action == maker.Remove:
		err = in.call(http.MethodDelete, path, nil)
	default:
		err = in.call(http.MethodPost, path+"/"+string(it.Action), nil)
	}
	if err == nil && it.Kind == maker.RoomAgent {
		err = in.disconnect(it.ID)
	}
	if err == nil {
		return ""
	}
	in.api.logTrouble(in.outer.Request, err, "not disabled")
	return fault.Message(err)
}

// disconnect ends the connections of a room agent: a WebSocket would outlast the rotation of its key.
func (in innerCaller) disconnect(id uuid.UUID) error {
	g, err := in.api.Rooms.Identity.Agent(in.outer.Context(), id)
	if err != nil {
		return err
	}
	for _, info := range in.api.Rooms.Connections.List(g.No) {
		if err := in.call(http.MethodDelete, "/connections/"+url.PathEscape(info.ConnectionID), nil); err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}
