#!/bin/sh
# An alert program: writes a line for each event. To /etc/hamgr/alerts on each node that may lead, executable; then in
# the cluster file, where a recipient is the name of a file in the directory below:
#   alerts:
#     - {id: log, path: alert_file.sh, recipients: [cluster.log]}
# What comes from the cluster file (the recipient, parameters) and from events is text that others have written: it is
# quoted wherever it is used, and never names a place outside of this directory.
directory=/var/lib/hamgr/alerts

case $CRM_alert_recipient in
    '' | .* | */*)
        echo "a recipient has to be the name of a file in $directory, not '$CRM_alert_recipient'" >&2
        exit 1
        ;;
esac

case $CRM_alert_kind in
    node) told="node $CRM_alert_node is now $CRM_alert_desc" ;;
    fencing) told=$CRM_alert_desc ;;
    resource) told="$CRM_alert_task of $CRM_alert_rsc on $CRM_alert_node: $CRM_alert_desc" ;;
    attribute) told="$CRM_alert_attribute_name of $CRM_alert_node is now '$CRM_alert_attribute_value'" ;;
    *) told=$HAMGR_alert_text ;;
esac

# One event is one line: show line ends and other control characters as escapes.
told=$(printf '%s\n' "$told" | awk '
    NR > 1 { printf "\\n" }
    { for (code = 1; code < 128; code++) if (code < 32 || code == 127) gsub(sprintf("%c", code), sprintf("\\x%02x", code))
      printf "%s", $0 }')

mkdir -p "$directory" && printf '%s %s: %s\n' "$CRM_alert_timestamp" "$HAMGR_alert_cluster" "$told" >> "$directory/$CRM_alert_recipient"
