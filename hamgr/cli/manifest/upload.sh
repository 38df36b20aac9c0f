set -eu
file=$(cat ".job-$JOB_UID")
accounts=${file%%[._]*}.accounts.sql
finish() {
    [ $? = 0 ] || echo "The upload to $REMOTE has failed. $file is on the claim, and the next run uploads it." \
        "Check that the Secret's rclone.conf has this remote and a valid key, and that the bucket exists." >&2
}
trap finish EXIT
# The accounts go first, so that each dump in the bucket has them.
for pattern in '/20*Z.accounts.sql' '/20*Z*.sql.gz'; do
    rclone copy --ignore-existing --max-depth=1 --order-by=name,descending --include="$pattern" -- . "$REMOTE"
done
printf '%s\n' "$file" "$accounts" | rclone check --one-way --files-from-raw=- -- . "$REMOTE"
echo "Uploaded $REMOTE/$file."
