// The Chinese text of this folder.

export default {};
