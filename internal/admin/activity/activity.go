// Package activity contains the verbs and objects of the audit log, for the console, the API and the commands alike.
//
// An activity must not contain secrets, or text that a label can protect or an erasure can remove: titles, notes,
// reasons, queries, file names, and the values of IOCs and indicators.
package activity

import (
	"github.com/auroramesh/auroramesh/shared/access"
)

// The objects whose IDs can be unknown until the change is made; see [access.ChangeRecord.SetObjectIDs].
const (
	Alert      = "alert"
	APIKey     = "api key"
	Case       = "case"
	File       = "file"
	Indicators = "indicators"
	MuteRule   = "mute rule"
	Policy     = "policy"
)

// NotRecorded replaces a text that must stay out of the audit log.
const NotRecorded = "(not recorded)"

func words(verb, object string) access.Activity { return access.Activity{Verb: verb, Object: object} }

// The activities for alerts.
var (
	RaiseAlert     = words("raise", Alert)
	ChangeAlert    = words("change", Alert)
	CloseAlert     = words("close", Alert)
	ReopenAlert    = words("reopen", Alert)
	RetractAlert   = words("retract", Alert)
	AssignAlert    = words("assign", Alert)
	UnassignAlert  = words("unassign", Alert)
	AddAlertNote   = words("add note to", Alert)
	AddAlertFile   = words("attach file to", Alert)
	ExportAlerts   = words("export", "alerts")
	SearchAlerts   = words("search", "alerts")
	Erase          = words("erase", "content")
	UploadFile     = words("upload", File)
	DownloadFile   = words("download", File)
	AddMuteRule    = words("add", MuteRule)
	DeleteMuteRule = words("delete", MuteRule)
)

// The activities for cases.
var (
	OpenCase     = words("open", Case)
	ChangeCase   = words("change", Case)
	CloseCase    = words("close", Case)
	ReopenCase   = words("reopen", Case)
	AssignCase   = words("assign", Case)
	UnassignCase = words("unassign", Case)
	UnassignTask = words("unassign task of", Case)
	ExportCase   = words("export", Case)
)

// The activities for indicators.
var (
	AddIndicators      = words("add", Indicators)
	ImportIndicators   = words("import", Indicators)
	PreviewIndicators  = words("preview", Indicators)
	WithdrawIndicators = words("withdraw", Indicators)
	ExportIndicators   = words("export", Indicators)
)

// The activities for sharing.
var (
	SetGate       = words("set", "gate")
	ResetGate     = words("reset", "gate")
	PublishPolicy = words("publish", Policy)
	TryPolicy     = words("try", Policy)
	ResumeSharing = words("resume", "sharing")
)

// The activities for access.
var (
	SignIn             = words("open", "session")
	SignOut            = words("close", "session")
	CreateOwnerLink    = words("create", "session")
	SetPassword        = words("set", "password")
	SetFactor          = words("set", "second factor")
	RemoveFactor       = words("remove", "second factor")
	AddPerson          = words("add", "person")
	ChangePerson       = words("change", "person")
	ResetPerson        = words("reset", "person")
	RemovePerson       = words("remove", "person")
	CreateKey          = words("create", APIKey)
	RevokeKey          = words("revoke", APIKey)
	ExportAuditRecords = words("export", "audit records")
	DeleteAuditRecords = words("delete", "audit records")
)

// The activities for sites.
var (
	InviteSite        = words("invite", "site")
	EnrolSite         = words("enrol", "site")
	RevokeSite        = words("revoke", "site")
	RetireSite        = words("retire", "site")
	ForgetSite        = words("forget", "site")
	PromoteSite       = words("promote", "site")
	BackUpSite        = words("back up", "site")
	RestoreSite       = words("restore", "site")
	RemoveStandby     = words("remove", "standby")
	RotateCertificate = words("rotate", "certificate")
	ReplaceSigningKey = words("replace", "signing key")
	PinKey            = words("pin", "signing key")
	UnpinKey          = words("unpin", "signing key")
	SetMachines       = words("set", "machines")
	SetAgents         = words("set", "agents")
	SaveDrill         = words("save", "drill")
	RetryDeadLetter   = words("retry", "dead letter")
	DeleteDeadLetter  = words("delete", "dead letter")
	ChangeDeadLetter  = words("change", "dead letter")
	MarkProblem       = words("mark", "problem")
	UnmarkProblem     = words("unmark", "problem")
	TestSource        = words("test", "source")
	TestTarget        = words("test", "target")
)

// Function is the object of the activities for own functions.
const Function = "function"

// The activities for own functions.
var (
	SaveFunction   = words("save", Function)
	RemoveFunction = words("remove", Function)
	CallFunction   = words("call", Function)
	ReplayFunction = words("replay", Function)
	StoreResult    = words("store result of", Function)

	ReleaseFunction  = words("release", Function)
	RollBackFunction = words("roll back", Function)
	WithdrawFunction = words("withdraw", Function)
	ApproveRelease   = words("approve release of", Function)
	SwitchRelease    = words("switch release of", Function)
	StopRelease      = words("stop release of", Function)
)
