# The demo's guest is one boot sector, so emulating it costs almost nothing.
# The disk's second sector counts boots and writes. Nine times a second, the guest increments the writes, saves the
# sector, and then acknowledges it with a line "BOOTS WRITES " in hexadecimal on the serial port.
        .code16
        .set BOOTS, 0x8000
        .set WRITES, BOOTS + 4
        .set READ_SECTOR, 0x0201
        .set WRITE_SECTOR, 0x0301
        .set SERIAL, 0x3f8

        xor %ax, %ax
        mov %ax, %ds
        mov %ax, %es
        mov %ax, %ss
        mov $0x7c00, %sp
        mov $READ_SECTOR, %ax
        call transfer
        incl BOOTS
next:   sti
        hlt                     # until the timer ticks
        hlt
        incl WRITES
        mov $WRITE_SECTOR, %ax
        call transfer
        mov BOOTS, %ebx
        call print
        mov WRITES, %ebx
        call print
        mov $'\n', %al
        out %al, %dx
        jmp next

transfer:
        mov $BOOTS, %bx
        mov $2, %cx             # cylinder 0, sector 2
        mov $0x80, %dx          # head 0 of the first disk
        int $0x13
        jc fail
        ret
fail:   cli
        hlt

print:  mov $SERIAL, %dx        # %ebx and a blank
        mov $8, %cx
digit:  rol $4, %ebx
        mov %bl, %al
        and $15, %al
        add $'0', %al
        cmp $'9', %al
        jbe send
        add $('a' - '9' - 1), %al
send:   out %al, %dx
        loop digit
        mov $' ', %al
        out %al, %dx
        ret

        .org 510
        .word 0xaa55            # bootable
        .org 1024               # both counters begin at 0
