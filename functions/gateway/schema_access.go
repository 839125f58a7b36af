package gateway

import (
	"maps"

	"github.com/auroramesh/auroramesh/shared/access"
)

// accessDocs documents the schemas of API keys and the audit log.
func accessDocs() map[string]schemaDocs {
	scopes := doc("Granted scopes; admin includes all others, and alerts:write includes alerts:raise",
		maxItems(len(access.Scopes()), oneOf(access.Scopes())))
	name := doc("Purpose or owner of the key", length(1, access.MaxName))
	key := schemaDocs{
		"id": doc("ID of the key, which is also part of its secret"), "name": name, "scopes": scopes,
		"created_by": doc("Principal that created the key"), "created_at": doc("When the key was created"),
		"expires_at":   doc("When the key expires; null if it does not expire"),
		"revoked_at":   doc("When the key was revoked; null if it was not"),
		"suspended":    doc("Whether a hold after a restore blocks the key"),
		"last_used_at": doc("When the key was last used, to the minute; null if it never was"),

		"created_by_name": doc("Name of the person or key that created the key, if it is known"),
	}
	created := schemaDocs{"secret": doc("The secret that clients send. It is shown only once")}
	maps.Copy(created, key)
	sequence := doc("Sequence of the record in the log")
	return map[string]schemaDocs{
		"Key": key, "MadeKey": created, "ListKey": listDocs("The keys of this page, newest first"),
		"NewKey": {
			"name": name, "scopes": scopes, "expires_at": doc("When the key expires. Without it, the key does not expire"),
		},
		"Principal": {
			"kind": doc("How the principal was authenticated", oneOf(access.Kinds())),
			"id":   doc("ID of the key, or subject of the token"),
			"name": doc("Name of the key, or of the person or client of the token"), "scopes": scopes,
		},
		"AuditPage": {
			"items": doc("The records of this page, newest first"),
			"next":  doc("Value of before for the next page; absent at the end. With a filter, even an empty page can have it"),
			"head": doc("Last record of the whole log. Save it elsewhere to verify later that these records are still " +
				"unchanged"),
		},
		"Head": {"seq": sequence, "hash": doc("Hash of the record")},
		"Record": {
			"seq": doc("Sequence of the record in the log, starting with 1"), "id": doc("ID of the record"),
			"at":   doc("When the request or command was executed"),
			"kind": doc("How the principal was authenticated", oneOf(access.Kinds())),
			"who":  doc("ID of the key, subject of the token, or user of the command"),
			"name": doc("Name of the key, or of the person or client of the token"),
			"from": doc("Address of the client, or host of the command"), "action": doc("Route or command"),
			"target":     doc("Path or object that the action applied to"),
			"result":     doc("HTTP status of the response, or of the error that has rejected this change"),
			"request_id": doc("ID of the request in the log of the site"), "prev": doc("Hash of the previous record"),
			"hash": doc("SHA-256 of this record as JSON with an empty hash, and without verb, object, object_ids and " +
				"details. The end of id is a digest of these four"),
			"verb":       doc("What was done or attempted, such as close; absent in records of version 0.4.0 and older"),
			"object":     doc("Kind of the objects, such as alert"),
			"object_ids": doc("IDs or names of the objects, separated by a comma and a space"),
			"details":    doc("Values of the change as NAME=VALUE, separated by a semicolon and a space"),
		},
		"Verification": {
			"records": doc("Number of valid records from the start of the log"), "head": doc("Last valid record"),
			"deleted": doc("Number of records at the start of the log that were deleted after RETENTION_AUDIT_DAYS"),
			"broken":  doc("First invalid record; absent if all are valid"),
		},
		"Break": {"seq": sequence, "id": doc("ID of the record"), "reason": doc("Why the record is invalid")},
	}
}
