# A PC's boot sector. At every timer tick it reads the disk's second sector, compares it with the counter in RAM, sets
# a flag if they differ, counts on, and writes the sector.
#
# It drives the ATA disk itself and halts while it waits. The BIOS would spin, which costs a busy host a tenth of a core.
    .code16
    .set COUNTER, 0x7e00
    .set DISAGREED, 0x7e04
    .set ON_DISK, 0x8000
    .set BIOS_TICKS, 0x46c
    .set DATA_PORT, 0x1f0
    .set SECTORS_PORT, 0x1f2
    .set STATUS_PORT, 0x1f7
    .set CONTROL_PORT, 0x3f6
    .set READ, 0x20
    .set WRITE, 0x30
    .set BUSY, 0x80

    xor %ax, %ax
    mov %ax, %ds
    mov %ax, %es
    mov %ax, %ss
    mov $0x7c00, %sp
    cld
    mov $CONTROL_PORT, %dx
    out %al, %dx                # The disk may interrupt.
    movl $0, DISAGREED
    call read
    mov %eax, COUNTER

tick:
    mov BIOS_TICKS, %ax
1:  sti
    hlt
    cmp BIOS_TICKS, %ax
    je 1b
    call read
    cmp COUNTER, %eax
    je 2f
    movl $1, DISAGREED
2:  incl COUNTER
    call write
    jmp tick

# Returns the disk's count in %eax.
read:
    mov $READ, %bl
    call command
    mov $ON_DISK, %di
    rep insl
    mov ON_DISK, %eax
    ret

write:
    mov $WRITE, %bl
    call command
    mov $COUNTER, %si
    rep outsl
    jmp await

# Gives the command in %bl for the one sector with the address 1. Returns its port in %dx and its length in %cx.
command:
    mov $SECTORS_PORT, %dx
    .irp value, 1, 1, 0, 0, 0xe0
    mov $\value, %al
    out %al, %dx
    inc %dx
    .endr
    mov %bl, %al
    out %al, %dx
    call await
    mov $DATA_PORT, %dx
    mov $128, %cx
    ret

await:
    mov $STATUS_PORT, %dx
1:  cli
    in %dx, %al
    test $BUSY, %al
    jz 2f
    sti
    hlt
    jmp 1b
2:  ret

    .org 510
    .byte 0x55, 0xaa
