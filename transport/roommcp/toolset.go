package roommcp

import (
	"net/http"

	"signalbox/appliance/kit/fault"
)

// conversationTools are listed for ?tools=conversation, beside the GrantedTools. A host sends every listed tool to its model with
// every request. The choice saves tokens and is no permission.
var conversationTools = []string{waitTool, "list_rooms", "connect_to_room", "list_participants", "read_context", "post_message",
	"send_targeted_message", progressTool, "read_file", "send_file", "ask_approval", "wait_for_approval"}

func wantsConversationTools(r *http.Request) (bool, error) {
	switch r.URL.Query().Get("tools") {
	case "", "all":
		return false, nil
	case "conversation":
		return true, nil
	}
	return false, fault.Field("tools", "must be all or conversation")
}
