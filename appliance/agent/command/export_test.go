package command

// The statements with which tests set a command up.
var (
	InsertDelivery   = insertDelivery
	InsertCommand    = insertCommand
	UpdateCommand    = updateCommand
	InsertTransition = insertTransition
)
