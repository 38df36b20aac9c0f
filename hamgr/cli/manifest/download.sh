set -u
rclone copyto -- "$REMOTE/$DUMP" "./$DUMP" && [ -f "./$DUMP" ] || {
    echo "The last dumps in $REMOTE:"
    rclone lsf --files-only --include='*.sql.gz' -- "$REMOTE" | sort | tail
    echo "Cannot download $REMOTE/$DUMP, so nothing was changed. Check its name, and the Secret's rclone.conf." >&2
    exit 1
}
rclone copyto -- "$REMOTE/$ACCOUNTS" "./$ACCOUNTS"
case $? in
0 | 3) ;; # 3: there is no such file, which the load reports
*) echo "Cannot download $REMOTE/$ACCOUNTS, so nothing was changed." >&2 && exit 1 ;;
esac
