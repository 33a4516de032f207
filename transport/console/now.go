package console

func nowRoutes() []route { return []route{show("/{$}", nowPage)} }

func nowPage(v *visit) (*page, error) {
	return &page{View: "now", Title: "Now", CLI: "signalbox status", Data: v.projects}, nil
}
