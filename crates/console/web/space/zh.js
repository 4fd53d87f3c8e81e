// The Chinese text of this folder.

export default {
  "Space": "空间",
  "See what fills the tree": "查看哪些节点占用了空间",
  "A scan reads the stat of every znode below this path, but no data. You can cancel it at any time.":
    "扫描会读取此路径下每个节点的状态信息，但不读取数据。可以随时取消。",
  "Open in the tree": "在节点树中打开",
  "Scan again": "重新扫描",
  "Scan this directory": "扫描此目录",
  "Scanning…": "正在扫描…",
  "The scan is complete.": "扫描已完成。",
  "The scan was canceled.": "扫描已取消。",
  "Waiting for another scan or cleanup to end": "正在等待另一项扫描或清理结束",
  "{done} of {total} znodes": "{done} / {total} 个节点",
  "1 child": "1 个子节点",
  "{count} children": "{count} 个子节点",
  "{count} smaller": "其余 {count} 项",
  "Chart of the subtrees in the table": "表格中各子树的图表",
  "Znodes hidden by ACLs: {count}. Their data and descendants are left out.":
    "有 {count} 个节点因 ACL 无法读取，其数据和后代节点未计入。",
  "has a child list of {size}. Java clients cannot read it with their default limit of 1 MiB.":
    "的子节点列表为 {size}，超过 Java 客户端默认的 1 MiB 上限，这些客户端将无法读取。",
  "has a child list of {size}, close to the 1 MiB that Java clients can read by default.":
    "的子节点列表为 {size}，接近 Java 客户端默认的 1 MiB 上限。",
  "Estimated memory": "估算内存",
  "Last write": "最近写入",
  "list too long": "列表超限",
  "long list": "列表较长",
  "incomplete": "不完整",
  "Memory": "内存",
  "Share": "占比",
  "Largest subtrees": "最大的子树",
  "By memory": "按内存",
  "By count": "按节点数",
  "This znode has no children": "该节点没有子节点",
  "Scanned at {time}.": "扫描于 {time}。",
  "Scan this directory for more detail.": "扫描此目录可查看更多细节。",
  "Clean up…": "清理…",
  "Clean up {path}": "清理 {path}",
  "Unchanged for more than": "未变更时长超过",
  "Unit": "单位",
  "minutes": "分钟",
  "hours": "小时",
  "days": "天",
  "Name, with * and ? (optional)": "名称，支持 * 和 ?（可选）",
  "Only znodes without data": "仅限没有数据的节点",
  "Only direct children are deleted. Ephemeral znodes and znodes with children stay.":
    "只删除直接子节点。临时节点和有子节点的节点会保留。",
  "First find out who writes here; see History. Age and emptiness do not show that a znode is unused.":
    "请先在“历史”标签页中查明是谁在写入。节点长期未变更且为空，并不说明它已无人使用。",
  "This subtree has znodes of {names}.": "此子树包含 {names} 的节点。",
  "{name} owns {count} of these znodes, and can fail or lose data without them.":
    "其中 {count} 个节点属于 {name}，删除后它可能出错或丢失数据。",
  "Only the command line can apply this plan, with --force.": "只能在命令行中加上 --force 执行此计划。",
  "To delete": "将删除",
  "Of those, with data": "其中含有数据",
  "Scanned": "已扫描",
  "Unchanged since": "此时间后未变更",
  "Matches that stay: {ephemeral} ephemeral, {parents} with children, {doubtful} of uncertain age.":
    "匹配但保留：{ephemeral} 个临时节点，{parents} 个有子节点，{doubtful} 个无法确定变更时间。",
  "Nothing to delete.": "没有可删除的节点。",
  "This console is read-only, so it cannot apply the plan.": "此控制台为只读，无法执行该计划。",
  "An old, empty znode can still be": "长期未变更的空节点仍可能是",
  "Groups": "分组",
  "Pattern and example": "模式与示例",
  "Check the rare groups first: they are the most likely to be in use.": "请先检查数量少的分组：它们最可能仍在使用。",
  "Groups that are not shown: {count}.": "另有 {count} 个分组未显示。",
  "The same plan on the command line": "等效的命令",
  "Copied": "已复制",
  "To bring them back, run this on a member, and then add --yes": "如需恢复，请在任一成员上运行，确认后加上 --yes",
  "This deletes {znodes}. Any that has changed since the plan is skipped.":
    "将删除 {znodes}。生成计划后发生变更的节点会被跳过。",
  "No application needs these znodes": "已确认没有应用需要这些节点",
  "Deleting…": "正在删除…",
  "Stopped after deleting at least {znodes}. A new plan finds the rest.":
    "已停止，至少删除了 {znodes}。重新生成计划即可找到其余节点。",
  "Skipped as changed or protected: {count}.": "因已变更或无权删除而跳过 {count} 个。",
  "Their children": "第二层",
  "Third level": "第三层",
  "The height of a box is its share of the memory. Select a box to open it.":
    "方块的高度表示其内存占比。点击方块可进入该子树。",
  "The height of a box is its share of the znodes. Select a box to open it.":
    "方块的高度表示其节点数占比。点击方块可进入该子树。",
  "Nearly all of it is the data of {path} itself.": "几乎全部是 {path} 自身的数据。",
  "{share} is in {path}.": "{share} 位于 {path}。",
  "{share} is in {path} and its children, of which the scan found none that stands out.":
    "{share} 位于 {path} 及其子节点，扫描未发现其中有特别大的子节点。",
};
