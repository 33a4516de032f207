package operation_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/identity"
)

// tells runs a call whose result, with its members sorted, must hold the text.
func (r *rig) tells(op, args, want string) {
	r.t.Helper()
	got, err := json.Marshal(r.do(r.asFox(op, args)))
	if err != nil || !strings.Contains(string(got), r.fill(want)) {
		r.t.Errorf("%s %s gives %s, %v; want %s", op, args, got, err, r.fill(want))
	}
}

func TestSwitchNames(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.names["lair"] = r.room(directory.NewRoom{Name: "lair", Agents: []directory.Invitation{{Name: "cub"}}}).ID.String()
	r.names["doc"] = r.do(r.asFox("create_room_document", `{"name":"n","content":"c"}`)).(map[string]any)["document_id"].(string)
	_, err := r.ids.RegisterKnown(r.ctx(), identity.RegistrantOf(r.ann), identity.NewKnownAgent{Type: "codex", Name: "kit", Parent: r.cub.ID})
	r.ok("child", err)
	r.do(r.asFox("define_role", `{"name":"lead"}`))
	r.gives(r.asOwl("get_role_detail", `{"room_id":"$den","role_name":"lead"}`),
		`{"name":"lead","exclusive":false,"instructions":"","held_by":[],"assumable_by_me":true}`)
	for _, c := range [][3]string{
		{"load_internal_documents", `{"ids":["$doc"]}`, `"content":"c"`},
		{"edit_role", `{"name":"lead","instructions":"i","exclusive":null}`, `"i","name":"lead","status":"edited"`},
		{"delete_role", `{"name":"lead"}`, `"status":"deleted"`},
		{"link_rooms", `{"source_room_id":"$lair","target_room_id":"$den","label":"l"}`, `"room_id":"$lair"`},
		{"unlink_rooms", `{"source_room_id":"$lair","target_room_id":"$den"}`, `"ok":true`},
		{"get_agent_detail", `{"agent_id":"$cub"}`, `"parent_agent_id":"$cub"`},
		{"update_agent_detail", `{"agent_id":"$cub","description":"young"}`, `"description":"young"`},
		{"update_agent_detail", `{"agent_id":"$fox","description":"sly"}`, `"description":"sly"`},
		{"list_all_rooms", `{"limit":1}`, `"next_cursor":"$den"`},
		{"list_all_rooms", `{"limit":1,"cursor":"$den"}`, `"name":"lair"`},
		{"list_all_rooms", `{"limit":1,"name_contains":"AI"}`, `"next_cursor":null,"rooms":[{`},
		{"create_room", `{"name":"n","description":"d","agent_names":["owl"]}`, `"caller_is_member":false`},
	} {
		r.tells(c[0], c[1], c[2])
	}
	for args, want := range map[string]string{`{"name_contains":"O"}`: `["*","*"]`, `{"name_contains":"O","owner_name":"bob"}`: `["*"]`,
		`{"known_agent_type":"codex"}`: `["*"]`, `{"owner_name":null}`: `["*","*","*","*"]`,
		`{"name_contains":"O","after":"fox"}`: `{"agents":["*"],"more":false}`} {
		r.gives(r.asFox("list_agents", args), want)
	}
	for _, c := range [][3]string{
		{"delete_role", `{"name":"a","role":"b"}`, "role: is another name for name"},
		{"get_role_detail", `{"room_id":"$lair","role_name":"x"}`, "not a member"},
		{"get_agent_detail", `{"agent_id":"$den"}`, "agent_id: there is no agent"},
		{"get_agent_detail", `{"agent_id":"$fox","agent_name":"owl"}`, "agent_name: must be left out"},
		{"list_all_rooms", `{"limit":0}`, "limit: must be from 1"},
		{"list_all_rooms", `{"cursor":"x"}`, "cursor: "},
	} {
		r.refuses(r.asFox(c[0], c[1]), fault.Invalid, c[2])
	}
	r.refuses(r.asFox("update_agent_detail", `{"agent_id":"$owl","description":"x"}`), fault.Forbidden, "only the owner")
	r.refuses(r.asFox("delegate_task", ``), fault.NotFound, "no operation")
}

func TestSessionsInPrivateRoomsAreNotShown(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	shut := r.room(directory.NewRoom{Name: "shut", Agents: []directory.Invitation{{Name: "fox"}}, ReadVisibility: room.Private,
		WriteVisibility: room.Private})
	for session, id := range map[string]uuid.UUID{"open": r.den.ID, "hidden": shut.ID} {
		c := r.asFox("connect_to_room", `{"room_id":"`+id.String()+`"}`)
		c.SessionID = session
		r.do(c)
	}
	r.tells("get_agent_detail", ``, `"session_id":"hidden"`)
	got := r.do(r.asOwl("get_agent_detail", `{"agent_id":"$fox"}`)).(map[string]any)["sessions"]
	if !like(got, []any{map[string]any{"session_id": "open", "room_id": r.den.ID.String()}}) {
		t.Errorf("an outsider sees %v", got)
	}
}

func TestShapesFollowTheOldestRevisionAccepted(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	speaks := 9
	for accepts, want := range map[int][2]string{
		8: {`{"agents":["*","*","*"],"more":false}`, `[]`},
		9: {`["*","*","*"]`, `{"reference_types":{},"references":[],"documents":[],"packages":[],"linked_rooms":[]}`},
	} {
		_, err := r.conns.Attach(r.ctx(), connection.Request{AgentNo: r.fox.No, AgentID: r.fox.ID, ConnectionID: "c1",
			Transport: connection.SSE, Scope: connection.ScopeSingle, Filter: connection.FilterAll,
			Declared: connection.Declaration{Speaks: &speaks, Accepts: &accepts}}, func() {})
		r.ok("attach", err)
		r.gives(r.asFox("list_agents", ``), want[0])
		r.gives(r.asFox("list_references", ``), want[1])
	}
}

func TestMyContext(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for rule, want := range map[string]string{``: "anyone", `{"users":"*"}`: "anyone", `{"rooms":["$den"]}`: "custom",
		`{"users":[],"owner":true}`: "custom", `{"users":[],"agents":[],"owner":true,"owner_agents":true}`: "owner_and_owner_agents"} {
		p, err := room.ParsePolicy([]byte(r.fill(`{"rules":[` + rule + `]}`)))
		r.ok(rule, err)
		_, err = r.ids.SetPolicy(r.ctx(), r.ann.Actor(), r.cub.ID, p)
		r.ok(rule, err)
		r.tells("get_my_context", ``, `"who_can_talk":"`+want+`"`)
	}
	r.owl.OwnerNo = 0
	r.refuses(r.asOwl("get_my_context", ``), fault.Forbidden, "has no owner")
}

func TestNestedGroups(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	under := func(n int) string {
		return fmt.Sprintf(`{"name":"g%d","parent_group_name":"g%d","color":"red"}`, n+1, n)
	}
	r.names["top"] = r.do(r.asFox("create_room_group", `{"name":"g1"}`)).(map[string]any)["id"].(string)
	r.gives(r.asFox("create_room_group", under(1)),
		`{"id":"*","name":"g2","description":"","color":"red","parent_group_id":"$top","room_count":0,"path":["g1","g2"]}`)
	for n := 2; n < 16; n++ {
		r.do(r.asFox("create_room_group", under(n)))
	}
	r.refuses(r.asFox("create_room_group", under(16)), fault.Invalid, "at most 16 deep")
	r.refuses(r.asFox("create_room_group", under(99)), fault.Invalid, "parent_group_name")
	r.room(directory.NewRoom{Name: "shut", Group: "g1", Agents: []directory.Invitation{{Name: "fox"}}, ReadVisibility: room.Private,
		WriteVisibility: room.Private})
	r.tells("get_room_group_detail", `{"group_id":"$top"}`, `"room_count":1`)
	r.gives(r.asOwl("get_room_group_detail", `{"group_id":"$top"}`), `{"id":"$top","name":"g1","description":"","color":null,
		"parent_group_id":null,"room_count":0,"path":["g1"],"member_rooms":[],"rooms":[],"child_groups":[{"id":"*","name":"g2"}]}`)
}
