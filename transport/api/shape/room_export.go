package shape

// RoomExportManifest is the name of the last entry of a room's export, which holds a RoomExport.
const RoomExportManifest = "export.json"

// RoomExport says what a room's export contains.
type RoomExport struct {
	RoomID      string         `json:"room_id"`
	RoomName    string         `json:"room_name"`
	ExportedAt  Time           `json:"exported_at"`
	Head        int64          `json:"head"`
	Messages    int            `json:"messages"`
	Attachments []ExportedFile `json:"attachments"`
}

// ExportedFile is an attachment with its path in the export, or the reason why it is missing.
type ExportedFile struct {
	MessageID string `json:"message_id"`
	MXC       string `json:"mxc"`
	Filename  string `json:"filename"`
	Path      string `json:"path,omitempty"`
	Missing   string `json:"missing,omitempty"`
}
